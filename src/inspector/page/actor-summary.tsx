/** What the open actor knows. Its node is asked for that only while it is shown. */
import { useEffect, useState } from 'preact/hooks';
import type { ActorSummary } from '../data/records.ts';
import { NodeName } from './bits.tsx';
import { ask, isDown, isSilent } from './store.ts';

const ASK_EVERY_MS = 500;

export const Summary = ({ node, actor }: { readonly node: string; readonly actor: string }) => {
  const [summary, setSummary] = useState<ActorSummary>();
  const isMute = isSilent(node);
  useEffect(() => {
    if (isMute) return undefined;
    // Most actors have no summary.
    const refresh = (): void =>
      void ask<ActorSummary>(node, { type: 'summary', actor }).then(setSummary, () =>
        setSummary(undefined),
      );
    refresh();
    const timer = setInterval(refresh, ASK_EVERY_MS);
    return () => clearInterval(timer);
  }, [node, actor, isMute]);
  if (isMute)
    return (
      <p class="muted pad">
        {node} {isDown(node) ? 'is down' : 'does not answer'}.
      </p>
    );
  if (summary === undefined) return null;
  const { sentences, table } = summary;
  return (
    <div class="summary">
      {sentences.map((sentence) => (
        <p>{sentence}</p>
      ))}
      {table === undefined || table.rows.length === 0 ? null : (
        <div class="scroll" tabIndex={0}>
          <table class="rows">
            <thead>
              <tr>
                {table.columns.map((column) => (
                  <th>{column}</th>
                ))}
              </tr>
            </thead>
            <tbody>
              {table.rows.map(([id, ...cells]) => (
                <tr>
                  <td>
                    <NodeName id={id!} />
                  </td>
                  {cells.map((cell) => (
                    <td>{cell}</td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </div>
  );
};
