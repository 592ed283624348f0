/** `runCommand` loads this into a command. At its end it writes its `Usage` to descriptor 3. */
import { writeSync } from 'node:fs';
import { peakResidentMb } from '../support/processes.ts';

process.on('exit', () => {
  const { user, system } = process.cpuUsage();
  const usage = { cpuSeconds: (user + system) / 1e6, peakMb: peakResidentMb(process.pid) };
  writeSync(3, JSON.stringify(usage));
});
