/** An unexpected error at the Redis port fails one command or one connection, and is logged. */
import * as assert from 'node:assert/strict';
import { Statistics } from '../../src/redis/commands/statistics.ts';
import { PORT_COMMANDS } from '../../src/redis/commands/table.ts';
import { ConnectionAccess } from '../../src/redis/connection-access.ts';
import { NodeRequests } from '../../src/redis/requests/node-requests.ts';
import { ReplyWriter } from '../../src/redis/resp/reply-writer.ts';
import { RequestParser } from '../../src/redis/resp/request-parser.ts';
import { suite } from '../suite.ts';
import { portWith } from './mock-port.ts';

const crashes = suite('an unexpected error at the Redis port');

const crash = () => {
  throw new RangeError('injected');
};
const GET = PORT_COMMANDS.get('get');
const { plan } = GET;

for (const [step, object, method, outcome, broken = crash] of [
  ['parsing', RequestParser.prototype, 'next', 'cut'],
  ['planning', GET, 'plan', '-ERR'],
  ['admitting', ConnectionAccess.prototype, 'takeRate', 'cut'],
  ['running', GET, 'plan', '-UNKNOWN', () => ({ type: 'local', run: crash })],
  ['sending', NodeRequests.prototype, 'operate', 'cut'],
  ['gathering', Statistics.prototype, 'countLookup', '-UNKNOWN'],
  ['shaping', GET, 'plan', '-UNKNOWN', (...args) => ({ ...plan(...args), reply: crash })],
  ['counting', Statistics.prototype, 'countCall', 'cut'],
  ['writing', ReplyWriter.prototype, 'writeEncoded', 'cut'],
]) {
  crashes(`leaves other clients and the stop of the port alone: ${step}`, () => {
    const logged = [];
    const { client, connect, asked, port, time } = portWith({ logged });
    const original = object[method];
    object[method] = broken;
    try {
      client.send('GET a');
      asked[0]?.answer(Uint8Array.of(65));
    } finally {
      object[method] = original;
    }
    assert.deepEqual(
      [client.heard()[0] ?? client.state, logged[0]],
      [outcome, 'client-request.crashed'],
    );
    const other = connect();
    let isDrained = false;
    other.send('PING');
    port.stop.on.stopping();
    port.stop.drain(() => (isDrained = true));
    time.advance(1);
    assert.deepEqual([other.heard(), isDrained], [['+PONG'], true]);
  });
}

crashes.run();
