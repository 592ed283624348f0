/** A recorded cluster at one moment: which nodes live, what actors do, which requests are open. */
import type { InspectionRecord } from '../data/records.ts';
import { inPlainWords } from '../data/words.ts';
import { NodeName, Panel, clockTime, shortActor } from './bits.tsx';
import { openStory } from './story.tsx';
import { happened, memberIds, stories } from './store.ts';

type NodeThen = {
  alive: boolean;
  /** 0 for real nodes, whose recordings lack starts and deaths. */
  life: number;
  toldAtMs: number;
  readonly states: Map<string, string>;
  /** Coordinators born and not yet buried, with their causes. */
  readonly requests: Map<string, string | undefined>;
};

const WORLD_SHOWN = 14;
/** Living nodes gossip once a second. */
const SILENT_MS = 5000;

export const RecordedMoment = () => {
  const then = new Map<string, NodeThen>();
  const world: InspectionRecord[] = [];
  for (const id of memberIds.value) {
    then.set(id, { alive: false, life: 0, toldAtMs: 0, states: new Map(), requests: new Map() });
  }
  let endMs = 0;
  for (const record of happened()) {
    if (!('seq' in record)) continue;
    endMs = record.atMs;
    const node = then.get(record.node);
    if (record.actor === 'world') {
      world.push(record);
      if (node !== undefined && /^n\d+ (?:starts|dies|fails|stops)/.test(record.what))
        begin(node, record.what);
    } else if (node !== undefined) follow(node, record);
  }
  for (const node of then.values()) {
    if (node.life === 0 && endMs - node.toldAtMs > SILENT_MS) begin(node, 'falls silent');
  }
  return (
    <div class="split">
      <div class="moment-nodes">
        {[...then].map(([id, node]) => (
          <NodeCard id={id} node={node} />
        ))}
      </div>
      <Panel name="world" title="What happened to the cluster">
        {world.length === 0 ? <p class="muted pad">Nothing yet.</p> : null}
        <ol class="events pad">
          {world
            .slice(-WORLD_SHOWN)
            .reverse()
            .map(({ atMs, what }) => (
              <li>
                <span class="mono muted">{clockTime(atMs)}</span> {what}
              </li>
            ))}
        </ol>
      </Panel>
    </div>
  );
};

/** A life begins or ends, and nothing of the former one remains. */
const begin = (node: NodeThen, what: string): void => {
  node.alive = what.includes('starts');
  if (node.alive) node.life += 1;
  node.states.clear();
  node.requests.clear();
};

const follow = (node: NodeThen, { type, actor, state, cause, atMs }: InspectionRecord): void => {
  node.alive = true;
  node.toldAtMs = atMs;
  const isRequest = actor.includes(' ');
  if (isRequest && type === 'born') node.requests.set(actor, cause);
  else if (isRequest && type === 'ended') node.requests.delete(actor);
  else if (!isRequest && type === 'state') node.states.set(actor, state ?? '');
};

const lifeText = ({ alive, life }: NodeThen): string => {
  if (life === 0) return alive ? 'alive' : 'silent';
  return alive ? `running, start ${life}` : 'down';
};

const NodeCard = ({ id, node }: { readonly id: string; readonly node: NodeThen }) => (
  <Panel
    name={`moment ${id}`}
    title={<NodeName id={id} />}
    aside={<span class={`tag ${node.alive ? 'ok' : 'failed'}`}>{lifeText(node)}</span>}
  >
    <dl class="states">
      {[...node.states]
        .filter(([actor]) => actor !== 'node')
        .map(([actor, state]) => (
          <>
            <dt>{actor}</dt>
            <dd>▸ {inPlainWords(state)}</dd>
          </>
        ))}
      {[...node.requests].slice(0, 6).map(([actor, cause]) => (
        <>
          <dt>
            <button class="key-link" onClick={() => openStory(cause)}>
              {shortActor(actor)}
            </button>
          </dt>
          <dd>{stories.get(cause ?? '')?.summary?.key ?? ''}</dd>
        </>
      ))}
    </dl>
  </Panel>
);
