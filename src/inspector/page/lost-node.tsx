/** The banner's text when the node that serves the page does not answer. */
import { otherInspectors } from '../data/other-inspectors.ts';
import { SILENT_MS, nodes } from './store.ts';
import { view } from './views.ts';

export const LostNode = ({ id }: { readonly id: string | undefined }) => {
  const serving = nodes.value.get(id ?? '');
  const others =
    serving === undefined ? [] : otherInspectors(serving, nodes.value.values(), SILENT_MS);
  const needsToken =
    serving?.gauges.inspector?.access !== 'loopback' || others.some((other) => other.needsToken);
  return (
    <span>
      {id ?? 'The node that served this page'} does not answer. Trying again.{' '}
      {others.length === 0
        ? 'The inspector of any other node shows the same cluster'
        : 'See the same cluster on '}
      {others.map((other, i) => (
        <span key={other.id}>
          {i === 0 ? '' : ' or '}
          <a href={`${other.url}#${view.value}`}>{other.id}</a>
        </span>
      ))}
      .
      {needsToken
        ? ' If a node asks for a token, open the address in the file inspector.url in its data directory.'
        : ''}
    </span>
  );
};
