/** A simulated cluster that takes signed tokens, and pages that connect to it. */
import { readTokens } from '../../src/adapters/credentials.ts';
import { connectOn } from '../../src/client/api/connect.ts';
import { nodeMd5 } from '../../src/client/transport/node-socket.ts';
import { parsePrefixDefaults } from '../../src/node/requests/coordinator/prefix-defaults.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { decodeServerReply } from '../../src/wire/reply-codec.ts';
import { encodeClientRequest } from '../../src/wire/request-encoder.ts';
import { simulated } from '../client/simulated.ts';
import { fileWith, newIssuer } from '../issuer.ts';

/**
 * `entry` overrides fields of the issuer. Keys under `user:42:brief:` live for a minute, and those
 * under `user:42:lock:` are strong.
 */
export const signedCluster = (story, entry = {}) => {
  const issuer = newIssuer(entry);
  let file = readTokens(fileWith(issuer.entry));
  const access = {
    admit: () => 'unauthorized',
    signedTokens: { issuers: () => file.issuers, verify: (token) => file.verify(token) },
  };
  const told = (cluster) => {
    const { world, after } = cluster;
    const clock = new LifeClock(world.clock, 0);
    const links = world.network.linksOf('page');
    /** This collects every frame that a node has sent to a page. */
    const frames = [];
    const dial = (address, events) =>
      links.dial(address, 'client', {
        ...events,
        received: (frame) => {
          frames.push(Buffer.from(frame));
          events.received(frame);
        },
      });
    const tokenOf = (sub, { seconds = 600, by = issuer, ...claims } = {}) => {
      const roles = [`write:user:${sub}:`, 'read:room:7:'];
      return by.signed({ sub, roles, exp: clock.wallMs() / 1000 + seconds, ...claims });
    };
    const platform = { sockets: { dial }, clock, random: world.random('page'), md5: nodeMd5 };
    const page = (token, { hosts = world.hosts, ...options } = {}) =>
      connectOn(
        { ...platform, coordination: 'server', pingEveryMs: 2000 },
        hosts.map(({ address }) => address),
        { token, ...options },
      );
    /** Opens a connection to the first node that sends whatever it is given. */
    const raw = async (token) => {
      const state = { replies: new Map(), end: undefined, lastId: 0 };
      const send = (request, id = ++state.lastId) => socket.send(encodeClientRequest(id, request));
      const socket = dial(world.hosts[0].address, {
        opened: () => send({ type: 'hello', versionMin: 1, versionMax: 1, client: 'raw', token }),
        received: (frame) => {
          const { id, reply } = decodeServerReply(Uint8Array.from(frame));
          state.replies.set(id, reply);
        },
        closed: (code, reason) => (state.end = `${code} ${reason}`),
      });
      const ask = async (request) => {
        send(request);
        await after(50);
        return state.replies.get(state.lastId);
      };
      await after(50);
      return { state, send, ask, close: () => socket.close(1000, '') };
    };
    const reload = (...entries) => {
      file = readTokens(fileWith(...entries));
      for (const { node } of world.hosts) node?.clientPort.checkTokens();
    };
    const server = cluster.connect(2).client;
    return story({ ...cluster, clock, issuer, frames, tokenOf, page, raw, reload, server });
  };
  const defaults = parsePrefixDefaults(['user:42:brief:=ttl:1m']);
  return simulated(told, 3, defaults, [{ prefix: 'user:42:lock:', home: 'default' }], { access });
};

/** Collects what `items` yields, and how it ends. */
export const followed = (items, show) => {
  const seen = { items: [], error: undefined };
  const follow = async () => {
    for await (const item of items) seen.items.push(show(item));
  };
  follow().catch((error) => (seen.error = error));
  return seen;
};
