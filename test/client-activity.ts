/** What a port needs to record its clients, for tests that have no node. */
import { nodeDigest } from '../src/adapters/node-digest.ts';
import { clientActivity } from '../src/node/clients/client-api/client-activity.ts';
import { Incidents } from '../src/node/runtime/telemetry/incidents.ts';
import { Meters } from '../src/node/runtime/telemetry/meters.ts';

export const activityOn = (clock, parts = {}) => {
  const logged = [];
  const trace = { log: (_, event, facts) => logged.push({ event, ...facts }) };
  const meters = new Meters();
  const incidents = new Incidents(clock, trace);
  const usual = { digest: nodeDigest, keys: 'escaped', config: { slowRequestMs: 100 } };
  return {
    ...clientActivity({ clock, trace, meters, incidents, ...usual, ...parts }),
    meters,
    logged,
  };
};
