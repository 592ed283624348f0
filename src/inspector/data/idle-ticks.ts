/**
 * Finds the records of idle ticks: a timer of a long-lived actor fired, the actor found no work,
 * and it is back in the state that it had before.
 */
import type { InspectionRecord } from './records.ts';

type ActorTrack = {
  /** With its facts, so that a new verdict of the failure detector is a change. */
  state: string | undefined;
  stateBeforeTick: string | undefined;
  /** The records of the tick under way; empty if the actor is doing something else. */
  tick: InspectionRecord[];
};

/** Steps of the scrub, and of an anti-entropy exchange that finds both trees equal. */
const ROUTINE_EVENTS =
  /^(?:slice\.checked|peer\.chosen|catch-up\.wanted|roots\.heard|steps\.done|done\.actor\..*)$/;

/** An exchange was no routine if one of these facts is set. */
const EXCHANGE_NEWS = ['pulled', 'pushed', 'streamed', 'isAbandoned'];

const isState = ({ type }: InspectionRecord): boolean => type === 'state';

const isPeriodicTimer = ({ what }: InspectionRecord): boolean =>
  what.startsWith('after ') && !/timeout|backoff/i.test(what);

/** Whether the event only reports that there was nothing to do, or that a routine check ran. */
const isRoutineEvent = ({ what, facts = {} }: InspectionRecord): boolean =>
  what.endsWith('.none') ||
  (ROUTINE_EVENTS.test(what) && !EXCHANGE_NEWS.some((name) => facts[name])) ||
  facts['message'] === 'gossip.digest';

/** `records` are in the order of time. Requests and log lines are never idle. */
export const idleTicksOf = (records: Iterable<InspectionRecord>): ReadonlySet<InspectionRecord> => {
  const idle = new Set<InspectionRecord>();
  const tracks = new Map<string, ActorTrack>();
  const endTick = (track: ActorTrack): void => {
    const { state, stateBeforeTick = state, tick } = track;
    if (state === stateBeforeTick) for (const record of tick) idle.add(record);
    track.tick = [];
  };
  for (const record of records) {
    const { type, cause, node, actor } = record;
    if (cause !== undefined || (type !== 'event' && type !== 'state')) continue;
    const name = `${node} ${actor}`;
    const track = tracks.get(name) ?? { state: undefined, stateBeforeTick: undefined, tick: [] };
    tracks.set(name, track);
    if (type === 'state') {
      // Each exchange is a new actor, so its tick begins with its first state and not with a timer.
      const isNewExchange = actor === 'exchange' && record.state === 'comparing';
      if (isNewExchange) {
        endTick(track);
        track.stateBeforeTick = 'finished';
      }
      track.state = `${record.state}${JSON.stringify(record.facts) ?? ''}`;
      if (isNewExchange || track.tick.length > 0) track.tick.push(record);
    } else if (isRoutineEvent(record) && track.tick.length > 0) track.tick.push(record);
    else {
      endTick(track);
      track.stateBeforeTick = track.state;
      if (isPeriodicTimer(record) || isRoutineEvent(record)) track.tick.push(record);
    }
  }
  for (const track of tracks.values()) endTick(track);
  return idle;
};

/**
 * The records of one actor without its idle ticks, and at most `count` of them before its last
 * timer. All from that timer on stay, since its tick may yet find work.
 */
export const withoutPastIdleTicks = (
  records: readonly InspectionRecord[],
  count: number,
): InspectionRecord[] => {
  const open = records.findLastIndex(isPeriodicTimer);
  const end = open < 0 || records.length - open > count ? records.length : open;
  const past = records.slice(0, end);
  const idle = idleTicksOf(past);
  const kept = past.filter((record) => !idle.has(record)).slice(-count);
  // Without a state to compare with, the next tick would count as idle whatever it changes.
  const state = kept.some(isState) ? [] : past.filter(isState).slice(-1);
  return [...state, ...kept, ...records.slice(end)];
};
