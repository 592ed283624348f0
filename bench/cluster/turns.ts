/** What an operation costs in echoes, from turns of operations with echoes between them. */
import { sum } from '../support/numbers.ts';
import type { Cpu } from '../support/processes.ts';

type Counted = { readonly operations: number };

export type Turn<Result extends Counted = Counted> = Cpu & {
  readonly result: Result;
  /** The mean of the echoes before and after it. */
  readonly echoMicroseconds: number;
};

type Players<Result> = {
  readonly operate: () => Promise<Result>;
  /** Plays echoes for a while; returns the server CPU of one, µs. */
  readonly echo: () => Promise<number>;
  /** CPU of all servers so far. */
  readonly spent: () => Cpu;
};

/** A turn's CPU includes the pause after it, in which the servers write what they had put off. */
export const besideEchoes = async <Result extends Counted>(
  count: number,
  { operate, echo, spent }: Players<Result>,
): Promise<readonly Turn<Result>[]> => {
  const turns: Turn<Result>[] = [];
  let before = { echo: await echo(), cpu: spent() };
  while (turns.length < count) {
    const result = await operate();
    const after = { echo: await echo(), cpu: spent() };
    turns.push({
      result,
      seconds: after.cpu.seconds - before.cpu.seconds,
      loopSeconds: after.cpu.loopSeconds - before.cpu.loopSeconds,
      echoMicroseconds: (before.echo + after.echo) / 2,
    });
    before = after;
  }
  return turns;
};

export type Cost = {
  /** Per operation: CPU of all servers, its part on the event loops, and that of an echo. */
  readonly serverMicroseconds: number;
  readonly loopMicroseconds: number;
  readonly echoMicroseconds: number;
  readonly echoes: number;
  /** The standard error of `echoes`; NaN for a single turn. */
  readonly plusMinus: number;
};

/** Sums, not medians: the dear turns are part of the price. */
export const costOf = (turns: readonly Turn[]): Cost => {
  const inAll = (of: (turn: Turn) => number): number => sum(turns.map(of));
  const operations = inAll(({ result }) => result.operations);
  const microseconds = inAll(({ seconds }) => seconds * 1e6);
  const asEchoes = (turn: Turn): number => turn.result.operations * turn.echoMicroseconds;
  const echoes = microseconds / inAll(asEchoes);
  const squares = inAll((turn) => (turn.seconds * 1e6 - echoes * asEchoes(turn)) ** 2);
  return {
    serverMicroseconds: microseconds / operations,
    loopMicroseconds: inAll(({ loopSeconds }) => loopSeconds * 1e6) / operations,
    echoMicroseconds: inAll(asEchoes) / operations,
    echoes,
    plusMinus: Math.sqrt((squares * turns.length) / (turns.length - 1)) / inAll(asEchoes),
  };
};
