/**
 * A Redis client for tests, which hides nothing of a reply and shares no code with the port. Words
 * and replies are byte strings. A reply keeps its sign: `+OK`, `:1`, `$text`, `['*', …items]`.
 */
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';

/** The null of RESP2; that of RESP3 is `_`. */
export const NIL = 'nil';
/** What is returned for a reply that the server closed the connection without. */
export const CLOSED = 'closed';

/** `command` is an array of words, or one string with spaces between them. */
export const encoded = (command) => {
  const words = typeof command === 'string' ? command.split(' ') : command.map(String);
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
};

/** The reply that begins at `from` and where it ends, or undefined if it is incomplete. */
const replyAt = (text, from) => {
  const lineEnd = text.indexOf('\r\n', from);
  if (lineEnd < 0) return undefined;
  const line = text.slice(from, lineEnd);
  const [sign, count] = [line[0], Number(line.slice(1))];
  let end = lineEnd + 2;
  if (line === '$-1') return { reply: NIL, end };
  if (sign === '$') {
    if (text.length < end + count + 2) return undefined;
    return { reply: `$${text.slice(end, end + count)}`, end: end + count + 2 };
  }
  if (!'*~%>'.includes(sign) || count < 0) return { reply: line, end };
  const reply = [sign];
  while (reply.length <= (sign === '%' ? 2 * count : count)) {
    const item = replyAt(text, end);
    if (item === undefined) return undefined;
    reply.push(item.reply);
    end = item.end;
  }
  return { reply, end };
};

/** Returns a function that takes chunks, and calls `hear` with each whole reply. */
export const replyParser = (hear) => {
  let text = '';
  return (bytes) => {
    text += Buffer.from(bytes).toString('latin1');
    for (let found = replyAt(text, 0); found !== undefined; found = replyAt(text, 0)) {
      text = text.slice(found.end);
      hear(found.reply);
    }
  };
};

/** `tls`: the options of a TLS connection; without them it is plain, whatever the URL says. */
export const respClient = (url, tls = undefined) => {
  const { hostname: host, port } = new URL(url);
  const socket = tls ? connectTls({ host, port, ...tls }) : connect({ host, port, noDelay: true });
  const [waiting, unasked] = [[], []];
  socket.on(
    'data',
    replyParser((reply) => (waiting.length > 0 ? waiting.shift()(reply) : unasked.push(reply))),
  );
  socket.on('error', () => socket.destroy());
  socket.on('close', () => waiting.splice(0).forEach((resolve) => resolve(CLOSED)));
  const next = async () =>
    unasked.shift() ??
    new Promise((resolve) => (socket.destroyed ? resolve(CLOSED) : waiting.push(resolve)));
  const write = (text) => socket.write(text, 'latin1');
  const pipeline = (commands) => {
    write(commands.map(encoded).join(''));
    return Promise.all(commands.map(next));
  };
  const close = () => void socket.destroy();
  const call = async (command) => (await pipeline([command]))[0];
  return { call, pipeline, write, next, close, [Symbol.dispose]: close };
};
