const { useNode } = require('./requests.cjs');

test('a node', () => useNode(globalThis.coterie, require('coterie/client')), 60_000);
