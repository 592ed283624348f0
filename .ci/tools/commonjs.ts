import { startNode } from 'coterie';
import { json } from 'coterie/client';
import { KeyvCoterie } from 'coterie/keyv';
import { connect } from 'coterie-client';
import { KeyvCoterie as LightKeyv } from 'coterie-client/keyv';

export { coterieStore } from 'coterie/express-session';
export { coterieStore as lightStore } from 'coterie-client/express-session';

void startNode({ temporary: true }).then(async (node) => {
  await node
    .client()
    .as(json<number>())
    .modify('n', (n = 0) => n + 1);
  await new KeyvCoterie(node.client()).set('k', 'ok');
  const cache = new LightKeyv(connect(node.url));
  console.log(await cache.get('k'));
  await cache.disconnect();
  await node.stop();
});
