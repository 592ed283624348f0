/**
 * Preloaded into the test suite of @fastify/session, this replaces its two stores with coterie's.
 * Stores that share a Map there share a prefix here.
 */
const { randomUUID } = require('node:crypto');
const { createRequire } = require('node:module');
const { join } = require('node:path');

const required = createRequire(join(process.cwd(), 'index.js'));
const db = required('coterie/client').connect(process.env.NODE_URL, { timeoutMs: 60_000 });
const prefixes = new WeakMap();

class Store extends required('coterie/express-session').coterieStore({ Store: Object }) {
  constructor(map = new Map()) {
    super(db, { prefix: prefixes.getOrInsert(map, `${process.env.PREFIX}${randomUUID()}:`) });
  }
}

for (const [file, exports] of Object.entries({
  './lib/store': Object.assign(Store, { Store, MemoryStore: Store }),
  './test/TestStore': Store,
})) {
  required.cache[required.resolve(file)] = { loaded: true, exports };
}
