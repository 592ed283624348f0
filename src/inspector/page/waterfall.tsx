/** One request as spans on one time axis, which show where its time went. */
import { ticksUpTo } from '../data/axis.ts';
import { CLIENT } from '../data/steps.ts';
import type { Step } from '../data/steps.ts';
import { barsOf, criticalDisks, endOf } from '../data/waterfall.ts';
import type { Bar } from '../data/waterfall.ts';
import { NodeName, duration } from './bits.tsx';
import { colourOf } from './store.ts';

type Props = {
  readonly steps: readonly Step[];
  readonly cursor: number;
  readonly onSelect: (cursor: number) => void;
};

export const Waterfall = ({ steps, cursor, onSelect }: Props) => {
  const endMs = Math.max(0.1, endOf(steps));
  const replyMs = steps.find(({ kind, to }) => kind === 'reply-arrow' && to === CLIENT)?.atMs;
  // A long wait for late replies would squeeze what happens before the reply into a corner.
  const shownMs = Math.min(endMs, Math.max((replyMs ?? endMs) * 1.6, 1));
  const percent = (ms: number): number => Math.max(0, Math.min(100, (ms / shownMs) * 100));
  const ticks = ticksUpTo(shownMs);
  const bars = barsOf(steps);
  return (
    <div class="waterfall">
      <div class="time-axis">
        <span class="muted">time since the request arrived</span>
        <span class="bar-space">
          {ticks.map((ms) => (
            <span key={ms} class="axis-label" style={{ left: `${percent(ms)}%` }}>
              {ms >= 1000 ? `${ms / 1000} s` : `${ms} ms`}
            </span>
          ))}
        </span>
      </div>
      {bars.map((bar, i) => (
        <div
          key={i}
          class={`bar-row ${bar.step <= cursor ? '' : 'later'}`}
          data-bar={bar.kind}
          onClick={() => onSelect(bar.step)}
        >
          <span class="bar-name" title={bar.label}>
            <NodeName id={bar.node} /> {bar.label}
          </span>
          <span class="bar-space">
            {ticks.map((ms) => (
              <i key={ms} class="grid-line" style={{ left: `${percent(ms)}%` }} />
            ))}
            {replyMs === undefined ? null : (
              <i class="grid-line reply" style={{ left: `${percent(replyMs)}%` }} />
            )}
            <span
              class={`span ${colourOf(bar.node)} ${bar.kind}`}
              style={{
                left: `${percent(bar.fromMs)}%`,
                width: `${percent(bar.toMs) - percent(bar.fromMs)}%`,
              }}
            />
          </span>
          <span class="bar-time">{duration(bar.toMs - bar.fromMs)}</span>
        </div>
      ))}
      <p class="muted">
        {replyMs === undefined ? 'The client has no reply.' : replyText(bars, replyMs)}
        {endMs > shownMs ? ` Work after the reply went on until ${duration(endMs)}.` : ''}
      </p>
    </div>
  );
};

const replyText = (bars: readonly Bar[], replyMs: number): string => {
  const reply = `Replied after ${duration(replyMs)} (dashed line).`;
  const disks = criticalDisks(bars, replyMs);
  if (disks.length === 0) return reply;
  const waitedMs = disks.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
  const long = disks.filter(({ fromMs, toMs }) => toMs - fromMs >= waitedMs / (4 * disks.length));
  const nodes = [...new Set(long.map(({ node }) => node))].join(' and ');
  return `${reply} Waiting for the disk of ${nodes} took ${duration(waitedMs)}.`;
};
