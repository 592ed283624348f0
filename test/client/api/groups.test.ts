/** Rows and ranges, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { suite } from '../../suite.ts';
import { simulated } from '../simulated.ts';

const groups = suite('groups');

const all = async (iterable) => {
  const found = [];
  for await (const each of iterable) found.push(each);
  return found;
};
const textOf = (bytes) => new TextDecoder().decode(bytes);

groups('a row is a record of its own, beside its neighbours and the plain key of its group', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    await client.put('room', 'plain');
    await client.put(['room', ''], 'empty');
    await client.put(['room', 'alice'], 'a');
    await client.put(['room', 'alice'], 'b');
    await client.put(['room', 'bob'], 'c');
    const alice = await client.get(['room', 'alice']);
    assert.deepEqual(alice.texts().toSorted(), ['a', 'b']);
    await assert.rejects(client.put(['room', 'bob'], 'd', { context: alice.context }), {
      code: 'CONTEXT_KEY_MISMATCH',
      message: /\["room", "bob"\]/,
    });
    await assert.rejects(client.put(['room', 'bob'], 'd', { ifAbsent: true }), {
      code: 'CONDITION_NOT_MET',
    });
    await client.delete(['room', 'alice']);
    const got = await all(client.getMany(['room', ['room', ''], ['room', 'alice']]));
    const texts = got.toSorted((a, b) => a.index - b.index).map(({ values }) => values.text());
    assert.deepEqual(texts, ['plain', 'empty', undefined]);
    assert.deepEqual((await all(client.scan())).map(textOf), ['room']);
  }, 5),
);

groups('a bad key of a row gets an error that names the fault', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    for (const [key, code, message] of [
      [['', 'a'], 'KEY_EMPTY', /a group is 1-1024 bytes/],
      [['g'.repeat(1000), 's'.repeat(25)], 'KEY_TOO_LONG', /together, found 1000 and 25/],
      [['g'], 'BAD_ARGUMENT', /\[group, sort\]/],
      [['g', 7], 'BAD_ARGUMENT', /a sort key: expected text or bytes/],
    ]) {
      await assert.rejects(client.put(key, 'v'), { code, message });
    }
    await client.put(['g'.repeat(1000), 's'.repeat(24)], 'v');
  }),
);

groups.run();
