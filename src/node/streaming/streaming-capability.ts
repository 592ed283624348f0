/** Keeps the rebuild in step with the ring, and releases leaving replicas once it can spare them (RULES C5). */
import type { Capability } from '../capability/capability.ts';
import type { ClusterMap } from '../membership/cluster-map.ts';
import type { Rebuild } from './rebuild.ts';

type Dependencies = {
  readonly map: ClusterMap;
  readonly rebuild: Rebuild;
};

export const streaming = ({ map, rebuild }: Dependencies): Capability => {
  const dropLeavers = (): void => map.dropLeavers((each) => rebuild.canSpareLeavers(each));
  return {
    on: {
      ringChanged: () => {
        rebuild.ringChanged();
        dropLeavers();
      },
      housekeeping: dropLeavers,
    },
  };
};
