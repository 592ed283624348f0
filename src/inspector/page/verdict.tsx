/** The serving node's verdict on the cluster. It is hidden while that node does not answer. */
import { serving } from './hands.ts';
import { isSilent, link, recording, verdict } from './store.ts';

export const Verdict = () => {
  const isCurrent = link.value === 'connected' && !isSilent(serving());
  if (verdict.value === undefined || recording.value !== undefined || !isCurrent) return null;
  const { headline, findings } = verdict.value;
  return (
    <section class={`verdict scroll ${findings.length === 0 ? 'ok' : 'note'}`} tabIndex={0}>
      <h2 aria-live="polite">{headline}</h2>
      <ul>
        {findings.map((finding) => (
          <li>{finding.split('`').map((part, at) => (at % 2 ? <code>{part}</code> : part))}</li>
        ))}
      </ul>
    </section>
  );
};
