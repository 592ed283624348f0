/** Preloaded into a node. From one SIGUSR2 to the next, all that it sends leaves 100 ms late. */
import { Socket } from 'node:net';

const DELAY_MS = 100;

const { write } = Socket.prototype;
const waiting: (() => void)[] = [];
let isLate = false;

process.on('SIGUSR2', () => {
  isLate = !isLate;
  for (const send of waiting.splice(0)) send();
});

Socket.prototype.write = function (this: Socket, ...args: unknown[]): boolean {
  if (!isLate) return Reflect.apply(write, this, args);
  waiting.push(() => this.writable && Reflect.apply(write, this, args));
  setTimeout(() => waiting.shift()?.(), DELAY_MS);
  return true;
};
