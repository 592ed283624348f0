/** Users who log in, visit a few pages, and then log out or let their session expire. */
import { patiently } from './activity.ts';
import type { Activity, Surroundings } from './activity.ts';
import { NODES } from './cluster.ts';
import type { Outcome } from './findings.ts';
import { atRate, pause } from './pace.ts';

const LOGINS_PER_SECOND = 5;
const VISITS = 3;
const VISIT_PAUSE_MS_MAX = 10_000;
const SESSION_BYTES = 300;
const LOGOUT_SHARE = 0.4;
/** These sessions outlast the run, so that the final check also covers writes from its beginning. */
const REMEMBERED_SHARE = 0.1;
const REMEMBERED_MS = 30 * 86_400_000;
const TTL_MS = 45_000;
/** A client dates an expiry by its estimate of the nodes' time. */
const EXPIRY_SLACK_MS = 2000;
const CHECKS_IN_FLIGHT = 32;

/** A version of a session. `undefined` stands for none: before the login, or after the logout. */
type Version = { readonly label: string | undefined; readonly keptUntilMs: number };

type Session = {
  readonly key: string;
  readonly ttlMs: number;
  /** The last acknowledged version, and then one whose outcome is unknown, which ends the session. */
  versions: readonly Version[];
};

const NONE: Version = { label: undefined, keptUntilMs: Infinity };

const valueOf = (label: string): string => label.padEnd(SESSION_BYTES);

const mayHold = ({ versions }: Session, found: string | undefined): boolean =>
  versions.some(({ label, keptUntilMs }) =>
    found === undefined
      ? label === undefined || performance.now() > keptUntilMs
      : label !== undefined && valueOf(label) === found,
  );

/** Resolves to whether the replicas have what was acknowledged, and fails the run otherwise. */
const audit = async ({ auditor, findings }: Surroundings, session: Session): Promise<boolean> => {
  const found = (
    await patiently(() => auditor.get(session.key, { r: NODES, strict: true }))
  ).text();
  if (mayHold(session, found)) return true;
  const lost = session.versions[0]!.label ?? 'logout';
  findings.fail(
    `${session.key}: the acknowledged ${lost} is lost; found ${found?.trim() ?? 'nothing'}`,
  );
  return false;
};

/** Writes the version `label`, or deletes the session. */
const write = async (
  { anyStore, findings }: Surroundings,
  session: Session,
  kind: string,
  label: string | undefined,
): Promise<Outcome<unknown>> => {
  const { key, ttlMs } = session;
  const store = anyStore();
  const version = { label, keptUntilMs: performance.now() + ttlMs - EXPIRY_SLACK_MS };
  const request = label === undefined ? store.delete(key) : store.set(key, valueOf(label), ttlMs);
  const outcome = await findings.outcomeOf(`${store.name} ${kind}`, request);
  if (outcome.type === 'done') session.versions = [version];
  else if (outcome.type === 'unknown') session.versions = [...session.versions, version];
  return outcome;
};

/** An ordinary read may be stale during a restart, so only a read of all replicas proves a loss. */
const read = async (surroundings: Surroundings, session: Session): Promise<boolean> => {
  const { anyStore, findings } = surroundings;
  const store = anyStore();
  const kind = `${store.name} session read`;
  const outcome = await findings.outcomeOf(kind, store.get(session.key));
  if (outcome.type === 'done') {
    if (mayHold(session, outcome.value)) return true;
    findings.count(kind, 'stale');
  }
  return audit(surroundings, session);
};

/** Each write is read back before the next one, which would hide its loss. */
const live = async (surroundings: Surroundings, session: Session): Promise<void> => {
  const { findings, chance, signal } = surroundings;
  let outcome = await write(surroundings, session, 'login', 'login');
  if (outcome.type !== 'done' && outcome.lacksSpace)
    findings.fail(`${session.key}: the login was refused for space (${outcome.code})`);
  for (let visit = 1; outcome.type === 'done'; visit++) {
    await pause(chance() * VISIT_PAUSE_MS_MAX, signal);
    if (signal.aborted || !(await read(surroundings, session))) return;
    if (visit > VISITS) break;
    outcome = await write(surroundings, session, 'session save', `save ${visit}`);
  }
  if (outcome.type === 'done' && chance() < LOGOUT_SHARE)
    await write(surroundings, session, 'logout', undefined);
};

export const sessions: Activity = async (surroundings) => {
  const { chance, scale } = surroundings;
  const all: Session[] = [];
  await atRate(LOGINS_PER_SECOND * scale, surroundings, (index) => {
    const ttlMs = chance() < REMEMBERED_SHARE ? REMEMBERED_MS : TTL_MS;
    const session = { key: `session:${index}`, ttlMs, versions: [NONE] };
    all.push(session);
    return live(surroundings, session);
  });
  return async () => {
    // The newest come first, since they may expire meanwhile.
    const auditRest = async (): Promise<void> => {
      while (all.length > 0) await audit(surroundings, all.pop()!);
    };
    await Promise.all(Array.from({ length: CHECKS_IN_FLIGHT }, auditRest));
  };
};
