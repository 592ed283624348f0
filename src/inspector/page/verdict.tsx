/** The serving node's verdict on the cluster. It is hidden while that node does not answer. */
import { serving } from './hands.ts';
import { isSilent, link, recording, verdict } from './store.ts';
import { view } from './views.ts';

export const Verdict = () => {
  const isCurrent = link.value === 'connected' && !isSilent(serving());
  if (verdict.value === undefined || recording.value !== undefined || !isCurrent) return null;
  const { headline, findings, acceptsWrites } = verdict.value;
  const isOutage = acceptsWrites === false;
  const isOverview = view.value === 'ring' || view.value === 'health';
  if (!isOutage && findings.length === 0 && !isOverview) return null;
  const severity = isOutage ? 'note failed' : findings.length === 0 ? 'ok' : 'note';
  return (
    <section class={`verdict scroll ${severity}`} tabIndex={0}>
      <h2 aria-live="polite">{headline}</h2>
      <ul>
        {(isOverview ? findings : findings.slice(0, 1)).map((finding) => (
          <li>{finding.split('`').map((part, at) => (at % 2 ? <code>{part}</code> : part))}</li>
        ))}
      </ul>
    </section>
  );
};
