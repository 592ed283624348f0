/** interop/redis-clients has a client that parses these fields. */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { portWith } from './mock-port.ts';
import { startNodes } from './nodes.ts';

const list = suite('the fields of CLIENT LIST');
const OF_REDIS =
  `id addr laddr fd name age idle flags db sub psub ssub multi qbuf qbuf-free argv-mem
  multi-mem rbs rbp obl oll omem tot-mem events cmd user redir resp lib-name lib-ver`.split(/\s+/);

const fieldsOf = (reply) =>
  Object.fromEntries(
    reply
      .slice(1, -1)
      .split(' ')
      .map((field) => field.split('=')),
  );

list('include those of Redis 7.2, and count each kind of subscription', async () => {
  await using cluster = await startNodes(1);
  const { call, pipeline } = cluster.connect();
  await pipeline(['HELLO 3', 'SUBSCRIBE a', 'PSUBSCRIBE b*', 'PSUBSCRIBE c*']);
  const fields = fieldsOf(await call('CLIENT INFO'));
  assert.deepEqual(
    OF_REDIS.filter((name) => !(name in fields)),
    [],
  );
  assert.deepEqual([fields.sub, fields.psub, fields.ssub, fields.multi], ['1', '2', '0', '-1']);
  assert.equal(fields.laddr, new URL(cluster.nodes[0].redisUrl).host);
});

list('show idle time, a transaction and unread replies, but no unknown command', () => {
  const { client, connect, time } = portWith();
  const slow = connect({ isSlow: true });
  const shown = () => {
    client.send('CLIENT LIST ID 2');
    return fieldsOf(client.heard()[0]);
  };
  time.advance(2000);
  slow.send('MULTI', 'GET a', 'GET b');
  time.advance(3000);
  const { age, idle, multi, cmd, omem } = shown();
  assert.deepEqual([age, idle, multi, cmd, omem], ['5', '3', '2', 'get', `${slow.unreadBytes}`]);
  slow.send(['a=b c']);
  assert.equal(shown().cmd, 'NULL');
});

list.run();
