/** One request as a sequence diagram over the nodes. */
import { useLayoutEffect } from 'preact/hooks';
import { useWidth } from './bits.tsx';
import { CLIENT } from '../data/steps.ts';
import type { Step } from '../data/steps.ts';
import { colourOf, memberIds } from './store.ts';

type Props = {
  readonly steps: readonly Step[];
  readonly cursor: number;
  readonly onSelect: (cursor: number) => void;
};

const ROW_PX = 26;
const HEAD_PX = 34;
const TIME_PX = 54;
/** Lanes share the width, but labels must fit between two of them. */
const LANE_PX = { least: 112, leastOfMany: 80, most: 190 } as const;
/** With more lanes, as in a request that reaches other sites, the overview matters more. */
const FEW_LANES = 6;
const MARGIN_PX = 44;
const LETTER_PX = 6.6;
/** A diagram shrinks to fit its pane. Below this it would be unreadable, so it scrolls. */
const SCALE_MIN = 0.65;

/** The client, then the nodes by id. */
const lanesOf = (steps: readonly Step[]): readonly string[] => {
  const seen = new Set(steps.flatMap(({ from, to }) => (to === undefined ? [from] : [from, to])));
  return [CLIENT, ...memberIds.value.filter((id) => seen.has(id))];
};

export const Sequence = ({ steps, cursor, onSelect }: Props) => {
  const lanes = lanesOf(steps);
  const [place, roomPx] = useWidth();
  const share = (roomPx - TIME_PX - MARGIN_PX) / lanes.length;
  const leastPx = lanes.length > FEW_LANES ? LANE_PX.leastOfMany : LANE_PX.least;
  const lanePx = Math.max(leastPx, Math.min(LANE_PX.most, share));
  const width = TIME_PX + lanes.length * lanePx + MARGIN_PX - 16;
  const scale = Math.max(SCALE_MIN, Math.min(1, roomPx / width));
  const height = steps.length * ROW_PX + 10;
  const x = (lane: string): number => TIME_PX + (Math.max(0, lanes.indexOf(lane)) + 0.5) * lanePx;
  // Before the chosen step is painted, which may be out of sight.
  useLayoutEffect(() => {
    const box = place.current!;
    const end = (HEAD_PX + (cursor + 2) * ROW_PX) * scale;
    box.scrollTop = Math.min(
      cursor * ROW_PX * scale,
      Math.max(box.scrollTop, end - box.clientHeight),
    );
    const at = x(steps[cursor]?.from ?? CLIENT) * scale;
    box.scrollLeft = Math.min(at - lanePx, Math.max(box.scrollLeft, at + lanePx - box.clientWidth));
  }, [cursor, scale]);
  return (
    <div class="diagram" ref={place} tabIndex={0}>
      <svg
        class="heads"
        viewBox={`0 0 ${width} ${HEAD_PX}`}
        width={width * scale}
        aria-hidden="true"
      >
        {lanes.map((lane) => (
          <g class={`lane ${colourOf(lane)}`}>
            <rect x={x(lane) - 38} y={4} width="76" height="22" rx="11" />
            <text x={x(lane)} y={19} text-anchor="middle">
              {lane}
            </text>
          </g>
        ))}
      </svg>
      <svg
        class="sequence"
        viewBox={`0 0 ${width} ${height}`}
        width={width * scale}
        role="list"
        aria-label="steps of this request"
      >
        <Arrowheads />
        {lanes.map((lane) => (
          <g class={`lane ${colourOf(lane)}`}>
            <line x1={x(lane)} x2={x(lane)} y1={0} y2={height} />
          </g>
        ))}
        {steps.map((step, i) => (
          <g
            class={`step is-${step.kind} ${step.certainty} ${i === cursor ? 'now' : i > cursor ? 'later' : ''}`}
            data-step={i}
            role="listitem"
            onClick={() => onSelect(i)}
          >
            <rect class="hit" x="0" y={i * ROW_PX} width={width} height={ROW_PX} />
            <text class="time" x={TIME_PX - 10} y={i * ROW_PX + 17} text-anchor="end">
              {step.atMs.toFixed(step.atMs < 10 ? 2 : 1)}
            </text>
            <StepMark step={step} x={x} y={i * ROW_PX + 13} right={width} />
          </g>
        ))}
      </svg>
    </div>
  );
};

const StepMark = ({
  step,
  x,
  y,
  right,
}: {
  step: Step;
  right: number;
  x: (lane: string) => number;
  y: number;
}) => {
  const { kind, from, to, label, times, certainty } = step;
  if (to !== undefined && to !== from) {
    const [a, b] = [x(from), x(to)];
    const end = certainty === 'lost' ? a + (b - a) * 0.6 : b;
    const towards = Math.sign(b - a);
    return (
      <g class={colourOf(from)}>
        <Words
          x={(a + b) / 2}
          y={y - 2}
          text={certainty === 'lost' ? `${label} (not received)` : label}
        />
        <line
          class="arrow"
          x1={a}
          x2={end - towards * 3}
          y1={y + 5}
          y2={y + 5}
          marker-end={certainty === 'lost' ? 'url(#lost)' : 'url(#head)'}
        />
      </g>
    );
  }
  const width = label.length * LETTER_PX + 22;
  const at = Math.min(x(from), right - width / 2);
  if (kind === 'state') {
    return (
      <g class={colourOf(from)}>
        <rect class="pill" x={at - width / 2} y={y - 9} width={width} height="19" rx="9.5" />
        <text class="pill-text" x={at} y={y + 4} text-anchor="middle">
          ▸ {label}
        </text>
      </g>
    );
  }
  const sign = kind === 'timer' ? '◔ ' : kind === 'born' ? '✦ ' : kind === 'ended' ? '■ ' : '• ';
  return (
    <Words x={at} y={y + 4} text={sign + label + (times === undefined ? '' : ` × ${times}`)} />
  );
};

/** Text that stays readable over the lines of the lanes. */
const Words = ({ x, y, text }: { x: number; y: number; text: string }) => (
  <text class="words" x={x} y={y} text-anchor="middle">
    {text}
  </text>
);

const Arrowheads = () => (
  <defs>
    <marker
      id="head"
      viewBox="0 0 8 8"
      refX="7"
      refY="4"
      markerWidth="5"
      markerHeight="5"
      orient="auto"
    >
      <path d="M0 0 8 4 0 8z" />
    </marker>
    <marker id="lost" viewBox="0 0 10 10" refX="5" refY="5" markerWidth="10" markerHeight="10">
      <path class="cross" d="M1 1 9 9M9 1 1 9" />
    </marker>
  </defs>
);
