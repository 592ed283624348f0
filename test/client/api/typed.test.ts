/** A client with a codec, beside the client that it was made from. */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { suite } from '../../suite.ts';
import { simulatedStrong } from '../simulated.ts';

const typed = suite('a typed client');

const first = async (items) => {
  const { value } = await items.next();
  await items.return();
  return value;
};

const READS = {
  get: (db, group) => db.get([group, 'a']),
  range: (db, group) => first(db.range(group)),
  watch: (db, group) => first(db.watch([group, 'a'])),
  watchGroup: (db, group) => first(db.watchGroup(group)),
};

typed('every read has the fields of the untyped one, with decoded values', () =>
  simulatedStrong(async ({ connect, after }) => {
    const { client } = connect(0);
    await client.putJson(['plain', 'a'], 7);
    await client.putJson(['s:strong', 'a'], 7);
    await client.increment(['counter', 'a'], 7);
    await after(500);
    for (const group of ['plain', 's:strong', 'counter']) {
      for (const [name, read] of Object.entries(READS)) {
        const expected = { ...(await read(client, group)).toJSON(), state: 'found', values: [7] };
        assert.deepEqual(await read(client.as(json()), group), expected, `${name} of ${group}`);
      }
    }
  }),
);

typed("a group's watch tells its marks, and that a row is deleted", () =>
  simulatedStrong(async ({ connect }) => {
    const db = connect(0).client.as(json());
    await db.put(['room', 'alice'], 'here');
    const seen = [];
    for await (const change of db.watchGroup('room')) {
      if (seen.push(change.state ?? change) === 3) break;
      if (change.caughtUp) await db.delete(['room', 'alice']);
    }
    assert.deepEqual(seen, ['found', { caughtUp: true }, 'deleted']);
  }),
);

typed.run();
