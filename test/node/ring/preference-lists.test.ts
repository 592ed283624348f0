/** The order in which a node asks others: kept as long as it holds, and no longer. */
import * as assert from 'node:assert/strict';
import fc from 'fast-check';
import { nodeId, partitionId } from '../../../src/core/base/ids.ts';
import type { NodeId } from '../../../src/core/base/ids.ts';
import type { Health } from '../../../src/core/ring/suspicion.ts';
import { PreferenceLists } from '../../../src/node/ring/preference-lists.ts';
import { suite } from '../../suite.ts';

const lists = suite('preference lists of a node');

const NODES = [...'abcdefg'].map(nodeId);
/** The last owner has left already, but still owns the partition. */
const OWNERS = [...'fbx'].map(nodeId);
const PARTITION = partitionId(0);
const view = {
  inForce: {
    table: [OWNERS, NODES.slice(0, 3)],
    members: NODES.map((id) => ({ id, zone: 'z', weight: 1, seat: id })),
  },
  newcomersOf: (): readonly NodeId[] => [nodeId('c')],
};

lists(
  'an order that is kept is the one that this turn would have, whoever is healthy or near now',
  () => {
    const health = fc.constantFrom<Health>('healthy', 'suspect', 'down');
    const all = [...new Set([...NODES, ...OWNERS])];
    const healths = fc.array(health, { minLength: all.length, maxLength: all.length });
    const oneOfTwo = fc.constantFrom(0, 1);
    fc.assert(
      fc.property(
        fc.constantFrom(...all),
        fc.tuple(healths, healths),
        fc.tuple(fc.subarray(all), fc.subarray(all)),
        fc.array(fc.tuple(fc.integer({ min: -20, max: 20 }), oneOfTwo, oneOfTwo), {
          maxLength: 30,
        }),
        (self, tables, nears, looks) => {
          const kept = new PreferenceLists(self, view);
          for (const [turn, table, near] of looks) {
            const fresh = new PreferenceLists(self, view);
            const health = new Map(all.map((node, i) => [node, tables[table][i]!]));
            for (const each of [kept, fresh]) each.replaceHealth(health, new Set(nears[near]));
            assert.deepEqual(kept.askedIn(PARTITION, turn), fresh.askedIn(PARTITION, turn));
          }
        },
      ),
    );
  },
);

lists('are made anew when the health of a node changes', () => {
  const each = new PreferenceLists(nodeId('a'), view);
  const healthy = new Map(NODES.map((node) => [node, 'healthy' as const]));
  const readers = (): string => each.askedIn(PARTITION, 1).readers.join('');
  each.replaceHealth(healthy, new Set());
  assert.equal(readers().slice(0, 2), 'bf');
  each.replaceHealth(new Map([...healthy, [nodeId('b'), 'suspect']]), new Set());
  assert.equal(readers().slice(0, 2), 'fb');
});

lists(
  'the ring is not walked again when health changes, nor a list made when nearness does',
  () => {
    let walks = 0;
    const newcomersOf = (): readonly NodeId[] => {
      walks += 1;
      return [];
    };
    const each = new PreferenceLists(nodeId('a'), { ...view, newcomersOf });
    const healthy = new Map(NODES.map((node) => [node, 'healthy' as const]));
    each.replaceHealth(healthy, new Set());
    const list = each.listOf(PARTITION);
    each.replaceHealth(healthy, new Set(NODES));
    assert.equal(each.listOf(PARTITION), list);
    each.replaceHealth(new Map(), new Set());
    assert.notDeepEqual(each.listOf(PARTITION), list);
    assert.equal(walks, 1);
  },
);

lists.run();
