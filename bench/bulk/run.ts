/** Runs the chosen cases, each for the builds in turn. */
import { CLI } from '../cluster/nodes.ts';
import { holdIfInterrupted } from '../support/processes.ts';
import { backup, catchUp, joinNode, refill, replace, restore, scrub } from './cases.ts';
import type { Work } from './cases.ts';
import { getsAndPuts } from './clients.ts';
import { Data } from './data.ts';
import { measureEtcd } from './etcd.ts';
import { Original } from './original.ts';
import { Trial } from './trial.ts';
import type { Build, Figures, TrialOptions } from './trial.ts';

type Case = {
  readonly does: string;
  readonly work: Work;
  readonly hasClients?: true;
  /** Without it, the data is that of the plan. */
  readonly on?: 'large values' | 'strong keys';
};

export type Plan = {
  readonly only: readonly CaseName[];
  /** The oldest comes first. */
  readonly builds: readonly Build[];
  readonly keys: number;
  readonly valueBytes: number;
  readonly rate: number;
  /** The limit of each case. */
  readonly minutes: number;
  readonly group?: boolean;
  readonly cold?: boolean;
  readonly etcd?: boolean;
  readonly profile?: string;
};

export type Row = Figures & { readonly name: string; readonly build: string };

export const THIS_BUILD: Build = { name: 'this', program: CLI };
const LARGE = { valueBytes: 10 * 1024, shareOfKeys: 1 / 20 };
const outage = catchUp(1 / 4);

const BY_NAME = {
  refill: { does: 'a node starts on an empty directory', work: refill },
  join: { does: 'a fourth node joins', work: joinNode },
  replace: { does: 'a new node replaces a dead one', work: replace },
  outage: { does: 'a node has missed a quarter as many keys, beyond its hints', work: outage },
  few: { does: 'it has missed one key in 400', work: catchUp(1 / 400) },
  scrub: { does: 'a node checks all its rows', work: scrub },
  backup: { does: 'coterie backup', work: backup },
  restore: { does: 'coterie restore, until all copies are there', work: restore },
  'join-busy': { does: 'the join, among clients', work: joinNode, hasClients: true },
  'outage-busy': { does: 'the outage, among clients', work: outage, hasClients: true },
  'backup-busy': { does: 'the backup, among clients', work: backup, hasClients: true },
  'backup-large': {
    does: 'a twentieth of the keys, of 10 KiB',
    work: backup,
    on: 'large values',
  },
  'restore-large': { does: 'the restore of those', work: restore, on: 'large values' },
  'join-strong': {
    does: 'the join among clients, with all keys strong',
    work: joinNode,
    hasClients: true,
    on: 'strong keys',
  },
} satisfies Record<string, Case>;

export type CaseName = keyof typeof BY_NAME;
export const CASES: Readonly<Record<CaseName, Case>> = BY_NAME;
export const CASE_NAMES = Object.keys(CASES) as readonly CaseName[];

const optionsOf = (build: Build, plan: Plan): TrialOptions => ({
  build,
  deadlineMs: performance.now() + plan.minutes * 60_000,
  isCold: plan.cold === true,
});

/** A case that fails or runs out of time has no figures, and the later ones still run. */
const inTrial = async (
  options: TrialOptions,
  task: (trial: Trial) => Promise<Figures>,
): Promise<Figures> => {
  const trial = new Trial(options);
  try {
    return await task(trial);
  } catch (error) {
    await holdIfInterrupted();
    return { keys: NaN, seconds: NaN, cpuSeconds: NaN, problems: [(error as Error).message] };
  } finally {
    await trial.remove();
  }
};

async function* rowsOn(data: Data, names: readonly CaseName[], plan: Plan): AsyncGenerator<Row> {
  const oldest = plan.builds[0]!;
  const original = new Original(data, optionsOf(oldest, plan));
  try {
    await original.filled();
    for (const name of names) {
      const { work, hasClients } = CASES[name];
      if (work === restore && original.backup === undefined) {
        const made = await inTrial(optionsOf(oldest, plan), (trial) => backup(trial, original));
        if (original.backup === undefined) throw new Error(made.problems.join('; '));
      }
      const load = hasClients && getsAndPuts(data, plan.rate);
      for (const build of plan.builds) {
        const profileDir = plan.profile && `${plan.profile}/${name}-${build.name}`;
        const options = { ...optionsOf(build, plan), profileDir };
        const figures = await inTrial(options, (trial) => work(trial, original, load));
        yield { name, build: build.name, ...figures };
      }
    }
  } finally {
    await original.remove();
  }
  const shared = names.filter(
    (name) => [backup, restore].includes(CASES[name].work) && !CASES[name].hasClients,
  );
  if (plan.etcd !== true || shared.length === 0) return;
  const etcd = await measureEtcd(data);
  for (const name of shared) {
    const figures = CASES[name].work === backup ? etcd.backup : etcd.restore;
    yield { name, build: etcd.version, ...figures };
  }
}

export async function* rowsOf(plan: Plan): AsyncGenerator<Row> {
  const { keys, valueBytes } = plan;
  const kind = plan.group ? 'group' : 'plain';
  const dataFor = new Map<Case['on'], Data>([
    [undefined, new Data(keys, valueBytes, kind)],
    ['large values', new Data(Math.ceil(keys * LARGE.shareOfKeys), LARGE.valueBytes, kind)],
    ['strong keys', new Data(keys, valueBytes, 'strong')],
  ]);
  for (const [on, data] of dataFor) {
    const names = CASE_NAMES.filter((name) => plan.only.includes(name) && CASES[name].on === on);
    if (names.length > 0) yield* rowsOn(data, names, plan);
  }
}
