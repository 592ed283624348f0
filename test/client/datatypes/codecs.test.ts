/** Schemas, and the errors of decoding. interop/doc-programs.test.ts tries zod. */
import * as assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import { addWinsMap, cbor, json, text } from '../../../src/client/exports.ts';
import { suite } from '../../suite.ts';
import { simulated } from '../simulated.ts';

const codecs = suite('codecs');
const schemaOf = (validate) => ({ '~standard': { version: 1, vendor: 'test', validate } });

codecs('a schema checks the JSON both ways, and changes nothing', () => {
  const issues = [{ message: 'secret' }];
  const schema = schemaOf((value) => {
    delete value.extra;
    return typeof value.n === 'number' ? { value } : { issues };
  });
  // Some libraries' schemas are functions.
  for (const { encode, decode } of [json(schema), json(Object.assign(() => issues, schema))]) {
    assert.deepEqual(decode(encode({ n: 1, extra: 2 })), { n: 1, extra: 2 });
    const refusal = { code: 'BAD_ARGUMENT', message: /does not match the schema$/, cause: issues };
    assert.throws(() => encode({ n: Number.NaN }), refusal);
    assert.throws(() => decode(text.encode('{}')), refusal);
  }
});

codecs('an asynchronous schema is refused, and other arguments are ignored', () => {
  const late = json(schemaOf(() => Promise.reject(new Error('late'))));
  assert.throws(() => late.encode(1), /synchronous schema/);
  assert.throws(() => late.decode(text.encode('1')), /synchronous schema/);
  for (const other of [null, 0, 'a', {}, String, { '~standard': 1 }])
    assert.equal(json(other).decode(json(other).encode(1)), 1);
});

codecs('an error of decoding has the key in its details only, and no value', () =>
  simulated(async ({ connect }) => {
    const db = connect(0).client;
    const [typed, map] = [db.as(json()), db.mapOf('id:m', { codec: json() })];
    await db.setMany([
      ['id:k', 'secret'],
      [['id:g', 'a'], 'secret'],
      ['id:n', '987654321'],
      ['id:b', Uint8Array.of(255)],
    ]);
    await db.mapOf('id:m').set('a', 'secret');
    const reads = {
      'id:k': [
        () => typed.get('id:k'),
        () => db.as(cbor()).get('id:k'),
        () => typed.modify('id:k', String),
        () => typed.update('id:k', String),
        () => typed.watch('id:k').next(),
        async () => Promise.reject((await typed.getMany(['id:k']).next()).value.error),
      ],
      'id:b': [async () => new Proxy(await db.get('id:b'), {}).text()],
      'id:n': [
        () => db.update('id:n', String, { merge: addWinsMap() }),
        async () => (await db.get('id:n')).as(addWinsMap()),
      ],
      'id:m': [() => map.get('a'), () => map.read(), () => map.watch().next()],
      '["id:g", "a"]': [() => typed.range('id:g').next(), () => typed.watchGroup('id:g').next()],
    };
    for (const [key, all] of Object.entries(reads)) {
      for (const read of all) {
        const error = await read().catch((thrown) => thrown);
        assert.deepEqual([error.code, error.details], ['BAD_ARGUMENT', { key }], String(read));
        assert.doesNotMatch(inspect([error.message, error.cause]), /id:|secret|987654321/);
      }
    }
  }),
);

codecs('whatever a codec throws fails only its entry of getMany', () =>
  simulated(async ({ connect }) => {
    const db = connect(0).client;
    await db.setMany(Object.entries({ a: 'bad', b: 'good' }));
    for (const thrown of [new TypeError('own'), 'text', undefined]) {
      const decode = (value) => {
        if (value.length === 3) throw thrown;
        return text.decode(value);
      };
      const got = [];
      for await (const one of db.as({ ...text, decode }).getMany(['a', 'b'])) got[one.index] = one;
      const [{ error }, { values }] = got;
      assert.deepEqual([error.code, error.details.key, error.cause], ['BAD_ARGUMENT', 'a', thrown]);
      assert.deepEqual(values.values, ['good']);
    }
  }),
);

codecs('JSON refuses a Map or a Set, wherever it is', () => {
  const { encode } = json();
  class Bounded extends Map {
    limit = 3;
  }
  class Holder {
    tags = new Set(['a']);
  }
  for (const value of [
    new Map([['a', 1]]),
    new Set(),
    { deep: [1, { map: new Map() }] },
    new Bounded(),
    new Holder(),
    Object.assign(Object.create(null), { set: new Set() }),
    { toJSON: () => new Map() },
    runInNewContext('({ map: new Map() })'),
  ]) {
    assert.throws(() => encode(value), /^TypeError: JSON cannot encode a (Map|Set)/);
  }
  assert.throws(() => encode([new Holder()]), /a Set, found at value\[0\]\.tags/);
});

codecs('JSON writes what toJSON makes of a Map, and ignores what it hides', () => {
  class Tags extends Set {
    toJSON() {
      return [...this];
    }
  }
  const hiding = { map: new Map(), toJSON: (name) => ({ name }) };
  hiding.self = hiding;
  const value = { tags: new Tags(['a']), hiding, at: new Date(0), bytes: Buffer.of(1), none: null };
  Object.defineProperty(value, 'hidden', { value: new Map() });
  assert.equal(text.decode(json().encode(value)), JSON.stringify(value));
});

codecs('no call that writes JSON stores a Map', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    await client.mapOf('p').set('name', 'ada');
    const map = await client.mapOf('p').read();
    for (const write of [
      () => client.setJson('copy', map),
      () => client.putJson('copy', { map }),
      () => client.as(json()).modify('copy', () => map),
      () => client.listOf('copy', { codec: json() }).push(map),
      () => client.update('copy', (all) => all.set('p', map), { merge: addWinsMap() }),
    ]) {
      await assert.rejects(write, /^TypeError: JSON cannot encode a Map/);
    }
    assert.deepEqual((await client.get('copy')).values, []);
  }),
);

codecs.run();
