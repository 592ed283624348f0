/** Two clients that put and delete the same few keys, judged by the oracle of the chaos run. */
import { judge } from '../chaos/oracle.ts';
import { Workload } from '../chaos/workload.ts';
import { patiently } from './activity.ts';
import type { Activity } from './activity.ts';

const REST_MS = 200;

export const siblings: Activity = async ({ auditor, findings, chance, scale, signal }) => {
  const workload = new Workload(chance);
  await Promise.all(['a', 'b'].map((name) => workload.run(auditor, name, signal, REST_MS / scale)));
  findings.requests['put, get or delete with siblings'] = {
    ...(workload.done > 0 && { done: workload.done }),
    ...Object.fromEntries(workload.errors),
  };
  return async () => {
    const values = await patiently(() => workload.finalValues(auditor));
    findings.fail(...judge(workload.writes, values));
  };
};
