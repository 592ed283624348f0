/** Fixed work without any of coterie's code. Its time tells how fast the host is at the moment. */
import { samplesOf } from './case.ts';
import type { Case } from './case.ts';

const ROWS = Array.from({ length: 50 }, (_, id) => ({
  id,
  name: `the row ${id}`,
  tags: [id, -id],
}));

const REFERENCE: Case = {
  name: 'the reference',
  prepare: () => ({ call: () => JSON.parse(JSON.stringify(ROWS)) }),
};

/** The mean of one call, ns. A median would hide the time that other processes take away. */
export const timeReference = async (timeMs: number): Promise<number> => {
  const samples = await samplesOf(REFERENCE, timeMs);
  return samples.reduce((sum, ns) => sum + ns, 0) / samples.length;
};
