const { usePackage } = require('./requests.cjs');

test.each([
  ['coterie', 'coterie/client'],
  ['coterie-client', 'coterie-client'],
])(
  '%s',
  (name, client) =>
    usePackage(require(client), require(`${name}/keyv`), require(`${name}/express-session`)),
  60_000,
);
