/** One request step by step: its diagram, its steps, and the machine's state at each of them. */
import { computed, signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import type { InspectionRecord } from '../data/records.ts';
import { isWhole, traceOf } from '../data/story-rows.ts';
import type { StoryRow } from '../data/story-rows.ts';
import {
  Empty,
  Icon,
  NodeName,
  Panel,
  Segments,
  duration,
  factsText,
  shortActor,
} from './bits.tsx';
import { MachineChart } from './chart.tsx';
import { Sequence } from './sequence.tsx';
import { CLIENT, coordinatorAt, stepsOf } from '../data/steps.ts';
import type { Step } from '../data/steps.ts';
import { ask, recording, selectedCause, stories, tellingSince, tick } from './store.ts';
import { show } from './views.ts';
import { Waterfall } from './waterfall.tsx';

const STEP_MS = 600;

const cursor = signal(0);
const drawing = signal<'sequence' | 'waterfall'>('sequence');
const playing = signal(false);
/** Replayed records, by cause. */
const fetched = signal<ReadonlyMap<string, readonly InspectionRecord[]>>(new Map());
const trouble = signal<string | undefined>(undefined);

/** Changes while the open request goes on, since its row stays the same object. */
const progress = computed(() => {
  void tick.value;
  const cause = selectedCause.value ?? '';
  return `${traceOf(stories, cause).length} ${stories.get(cause)?.summary?.outcome} ${tellingSince(cause).join()}`;
});

/** Opens a request at its last step, or at `step`. */
export const selectStory = (cause: string | undefined, step = Number.MAX_SAFE_INTEGER): void => {
  selectedCause.value = cause;
  cursor.value = step;
  playing.value = false;
  trouble.value = undefined;
};

/** Opens a request from another view. */
export const openStory = (cause: string | undefined): void => {
  selectStory(cause);
  show('requests');
};

/** The node that was asked keeps its coordinators' events, even if they were not recorded or the records are gone. */
const fetchReplay = (node: string, cause: string): void => {
  if (recording.value !== undefined) {
    trouble.value = 'The recording has the outcome of this request, but not its events.';
    return;
  }
  ask<readonly InspectionRecord[]>(node, { type: 'story', cause }).then(
    (records) => (fetched.value = new Map(fetched.value).set(cause, records)),
    (error: Error) => {
      if (selectedCause.value === cause) trouble.value = error.message;
    },
  );
};

/** Plays the open request from its first step. */
export const playStory = (): void => {
  cursor.value = 0;
  playing.value = true;
};

/** The panel of the open request, named as in the list. */
export const Story = ({
  row,
  title,
}: {
  readonly row: StoryRow;
  readonly title: ComponentChildren;
}) => {
  void progress.value;
  const { cause, summary } = row;
  const recorded = traceOf(stories, cause);
  const needsReplay = !isWhole(summary, recorded);
  const replayed = needsReplay ? fetched.value.get(cause) : undefined;
  const records = replayed ?? recorded;
  const isPartial = !isWhole(summary, records);
  const steps = stepsOf(records, needsReplay ? [] : tellingSince(cause));
  const at = Math.min(cursor.value, steps.length - 1);
  useEffect(() => {
    if (needsReplay && summary !== undefined) fetchReplay(summary.node, cause);
  }, [cause, needsReplay, summary?.node]);
  const isLast = at >= steps.length - 1;
  // A live page is drawn more often than a step lasts, so only a new step may restart the timer.
  useEffect(() => {
    if (!playing.value) return undefined;
    const timer = setTimeout(() => {
      if (isLast) playing.value = false;
      else cursor.value = at + 1;
    }, STEP_MS);
    return () => clearTimeout(timer);
  }, [playing.value, at, isLast]);
  const onSelect = (step: number): void => {
    playing.value = false;
    cursor.value = Math.max(0, Math.min(step, steps.length - 1));
  };
  return (
    <Panel
      name="story"
      title={title}
      aside={
        <>
          <Segments
            label="drawing"
            all={['sequence', 'waterfall'] as const}
            chosen={drawing.value}
            choose={(to) => (drawing.value = to)}
          />
          <button class="close" aria-label="close" onClick={() => selectStory(undefined)}>
            ✕
          </button>
        </>
      }
    >
      {steps.length === 0 ? (
        <Empty
          title={
            trouble.value === undefined
              ? 'Replaying its events…'
              : 'No trace of this request is available'
          }
        >
          {trouble.value ?? 'The node that was asked is replaying the events of this request.'}
        </Empty>
      ) : (
        <>
          {isPartial ? (
            <p class="note">This trace is partial: the records of a coordinator are missing.</p>
          ) : replayed !== undefined || records[0]?.isReplayed === true ? (
            <p class="note">
              This is the part of {summary?.node}, replayed from the events that it kept. The part
              of other nodes is assumed, and drawn dashed.
            </p>
          ) : null}
          <Failure steps={steps} />
          <Scrubber steps={steps} at={at} onSelect={onSelect} />
          <div class="story">
            {drawing.value === 'sequence' ? (
              <Sequence steps={steps} cursor={at} onSelect={onSelect} />
            ) : (
              <Waterfall steps={steps} cursor={at} onSelect={onSelect} />
            )}
            <Moment steps={steps} at={at} />
          </div>
        </>
      )}
    </Panel>
  );
};

/** The client's answer, if it was not a success. */
const Failure = ({ steps }: { readonly steps: readonly Step[] }) => {
  const { outcome, message } = steps.find(({ to }) => to === CLIENT)?.facts ?? {};
  return message === undefined ? null : (
    <p class="note failed">
      {outcome}: {message}
    </p>
  );
};

const Scrubber = ({
  steps,
  at,
  onSelect,
}: {
  readonly steps: readonly Step[];
  readonly at: number;
  readonly onSelect: (step: number) => void;
}) => (
  <div class="scrubber">
    <button aria-label="first step" onClick={() => onSelect(0)}>
      <Icon name="first" />
    </button>
    <button aria-label="step back" onClick={() => onSelect(at - 1)}>
      <Icon name="back" />
    </button>
    <button
      class="primary"
      aria-label={playing.value ? 'pause' : 'play'}
      onClick={() => {
        if (!playing.value && at >= steps.length - 1) cursor.value = 0;
        playing.value = !playing.value;
      }}
    >
      <Icon name={playing.value ? 'pause' : 'play'} />
    </button>
    <button aria-label="step forward" onClick={() => onSelect(at + 1)}>
      <Icon name="forward" />
    </button>
    <input
      type="range"
      min={0}
      max={steps.length - 1}
      value={at}
      aria-label="step"
      onInput={(event) => onSelect(Number(event.currentTarget.value))}
    />
    <output class="mono">
      {at + 1}/{steps.length} · {duration(steps[at]!.atMs)}
    </output>
  </div>
);

/** The machine at the chosen step: its chart, its quorum, the last message. */
const Moment = ({ steps, at }: { readonly steps: readonly Step[]; readonly at: number }) => {
  const step = steps[at]!;
  const actor = coordinatorAt(steps, at) ?? step.actor;
  const until = steps.slice(0, at + 1).filter((each) => each.actor === actor);
  const state = until.findLast(({ kind }) => kind === 'state');
  return (
    <aside class="moment">
      <h3>
        {shortActor(actor)} on{' '}
        <NodeName
          id={steps.find((each) => each.actor === actor && each.kind === 'born')?.from ?? step.from}
        />
      </h3>
      <p class="what">
        <b>{step.label}</b>
        {step.to === undefined ? '' : ` · ${step.from} → ${step.to}`}
        <br />
        <span class="muted">{factsText(step.facts)}</span>
      </p>
      <Quorum facts={state?.facts} />
      {actor !== CLIENT && (
        <MachineChart machine={actor.split(' ')[0]!} state={state?.state} taken={state?.taken} />
      )}
    </aside>
  );
};

/** How many of how many: acknowledgements, durable ones, answers. */
const Quorum = ({ facts }: { readonly facts: Step['facts'] }) => {
  if (facts === undefined) return null;
  const counts = [
    ['acked', 'w'],
    ['durable', 'dw'],
    ['answers', 'r'],
    ['votes', 'majority'],
  ] as const;
  return (
    <dl class="quorum">
      {counts.map(([name, wish]) => {
        const got = facts[name];
        const wanted = facts[wish];
        if (!Array.isArray(got) || typeof wanted !== 'number') return null;
        const slots = Math.max(wanted, got.length);
        return (
          <div data-count={name}>
            <dt>
              {name} <b>{got.length}</b> of {wish === 'majority' ? wish : wish.toUpperCase()} ={' '}
              {wanted}
            </dt>
            <dd>
              {Array.from({ length: slots }, (_, i) => (
                <span class={`slot ${got[i] === undefined ? '' : 'got'}`}>{got[i] ?? '·'}</span>
              ))}
            </dd>
          </div>
        );
      })}
    </dl>
  );
};
