/** Links between nodes: who gets one, when two are made at once, and what is left when one ends. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { nodeId } from '../../../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { TRUSTING } from '../../../../src/node/cluster/peers/peer-greeting.ts';
import { Peers } from '../../../../src/node/cluster/peers/peers.ts';
import type { PeersParts, Reply } from '../../../../src/node/cluster/peers/peers-parts.ts';
import { Stages } from '../../../../src/node/runtime/turns/stages.ts';
import type { Connection, Links } from '../../../../src/ports/links.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { SimNetwork } from '../../../../src/sim/runtime/network.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { decodePeerFrame, encodePeerFrame } from '../../../../src/wire/peer-codec.ts';
import type { PeerMessage } from '../../../../src/wire/peer-messages.ts';
import { helloAs } from '../../../live/stranger.ts';
import { suite } from '../../../suite.ts';

const links = suite('links between nodes');

const setup = (parts: Partial<PeersParts> = {}) => {
  const clock = new WorldClock();
  const asked: Reply[] = [];
  /** Why dials fail, and what is logged of it. */
  const failing = { reason: '', logged: [] as unknown[] };
  const peers = new Peers({
    stages: new Stages(new LifeClock(clock), { log: assert.fail }),
    ...{ self: nodeId('a'), clock: new LifeClock(clock), random: randomStream(1, 'peers') },
    ...{ digest: nodeDigest, config: DEFAULT_CONFIG, trust: TRUSTING },
    trace: {
      log: (_level, event, facts) => event === 'peer.unreachable' && failing.logged.push(facts),
    },
    links: {
      dial: (remote, _purpose, events) => {
        clock.schedule(() => events.closed(1006, failing.reason), 1);
        return { remote } as Connection;
      },
    } as Partial<Links> as Links,
    hello: () => helloAs('a', 'c', 'a'.repeat(16)),
    featureRefusal: () => undefined,
    ...{ met: () => undefined, firstWords: () => [], digests: () => [], besides: () => [] },
    receive: (_from, _message, reply) => asked.push(reply),
    ...{ linksChanged: () => undefined, lost: () => undefined, isRetired: () => false },
    ...parts,
  } as Partial<PeersParts> as PeersParts);
  /** Somebody dials: what he hears, and whether he is still connected. */
  const connected = () => {
    const heard: string[] = [];
    let [state, code] = ['open', 0];
    const connection: Connection = {
      ...{ remote: 'somebody', greeted: () => undefined, bufferedBytes: () => 0 },
      send: (frame) => heard.push(...decodePeerFrame(frame).map(({ type }) => type)),
      close: (...end) => void ([code, state] = end),
      terminate: () => undefined,
    };
    const events = peers.accept(connection);
    const say = (...messages: PeerMessage[]) => events.received(encodePeerFrame(messages)[0]!);
    const broke = () => events.closed(1006, 'reset');
    return { heard, say, state: () => state, code: () => code, broke };
  };
  const dialled = (by: string, start: string) => {
    const side = connected();
    side.say(helloAs(by, 'c', start));
    side.say({ type: 'round.at', round: 1, floor: 0, entered: 1, forgotten: 0 });
    return side;
  };
  return { clock, peers, asked, failing, connected, dialled };
};

links('whoever dials and says no hello is sent away after a while', () => {
  const { clock, connected, dialled } = setup();
  const [mute, peer] = [connected(), dialled('b', 'b'.repeat(16))];
  clock.advance(DEFAULT_CONFIG.helloTimeoutMs - 1);
  assert.equal(mute.code(), 0);
  clock.advance(1);
  assert.deepEqual([mute.code(), peer.code()], [4408, 0]);
});

links('a frame after a lost hello is not called malformed, however long it is', () => {
  const { connected } = setup();
  for (const bytes of [10, 10_000]) {
    const side = connected();
    const record = new Uint8Array(bytes);
    side.say({ type: 'write', request: 1, key: 'k', record, durable: false, round: 0 });
    assert.equal(side.state(), 'hello expected first', `${bytes} bytes`);
  }
});

links('first words are repeated with a pong, for a peer that this node never pings', () => {
  const word = { type: 'round.at', round: 1, floor: 0, entered: 1, forgotten: 0 };
  const { clock, asked, dialled } = setup({ firstWords: () => [word] });
  const leaver = dialled('b', 'b'.repeat(16));
  clock.advance(1);
  const before = leaver.heard.length;
  leaver.say({ type: 'ping' });
  asked.at(-1)({ type: 'pong' });
  clock.advance(1);
  assert.deepEqual(leaver.heard.slice(before), ['round.at', 'pong']);
});

links('who belongs elsewhere is told so, and gets no link', () => {
  const { peers, connected } = setup({ isRetired: (node) => node === 'z' });
  const hellos = [
    [4409, { ...helloAs('b', 'c'), protocol: 2 }],
    [4409, helloAs('b', 'another')],
    [4409, helloAs('a', 'c')],
    [4410, helloAs('z', 'c')],
  ] as const;
  for (const [code, hello] of hellos) {
    const side = connected();
    side.say(hello);
    assert.equal(side.code(), code, side.state());
  }
  assert.deepEqual(peers.linked, []);
});

links('a joining node that two clusters dial keeps to the one it hears first', () => {
  const heard: string[] = [];
  const { peers, connected } = setup({
    hello: () => helloAs('a', ''),
    featureRefusal: () => undefined,
    receive: (from) => heard.push(from),
  });
  const [ours, other, late] = [connected(), connected(), connected()];
  other.say(helloAs('x', 'another'));
  ours.say(helloAs('b', 'c'));
  for (const side of [ours, other]) {
    side.say({ type: 'round.at', round: 1, floor: 0, entered: 1, forgotten: 0 }, { type: 'ping' });
  }
  late.say(helloAs('y', 'another'));
  assert.deepEqual([ours.code(), other.code(), late.code()], [0, 4409, 4409]);
  assert.deepEqual([peers.linked, [...new Set(heard)]], [['b'], ['b']]);
});

for (const [found, linked] of [
  ['b', ['b']],
  ['x', []],
] as const) {
  links(
    `at the address of b, the node ${found} without a cluster gets ${linked.length} links`,
    () => {
      const dial: Links['dial'] = (remote, _purpose, events) => {
        clock.schedule(() => events.received(encodePeerFrame([helloAs(found, '')])[0]!), 1);
        const ignore = () => undefined;
        return {
          remote,
          greeted: ignore,
          send: ignore,
          close: ignore,
          terminate: ignore,
          bufferedBytes: () => 0,
        };
      };
      const { clock, peers } = setup({ links: { dial } as Links });
      peers.keepConnected('ws://b:1', nodeId('b'));
      clock.advance(10);
      assert.deepEqual(peers.linked, linked);
    },
  );
}

links('a message that cannot be handled ends its link, and no other', () => {
  const receive: PeersParts['receive'] = (_from, { type }) => {
    if (type === 'ping') throw new RangeError('a bug');
  };
  const { dialled } = setup({ receive });
  const [one, other] = [dialled('b', 'b'.repeat(16)), dialled('d', 'd'.repeat(16))];
  one.say({ type: 'ping' });
  assert.deepEqual([one.code(), other.code()], [1008, 0]);
});

links('of a connection that ended nothing is kept', () => {
  const lost: string[] = [];
  const { peers, dialled } = setup({ lost: (node) => lost.push(node) });
  const [gone, there] = [dialled('b', 'b'.repeat(16)), dialled('d', 'd'.repeat(16))];
  gone.broke();
  assert.deepEqual([lost, peers.linked], [['b'], ['d']]);
  const before = gone.state();
  peers.close();
  assert.deepEqual([gone.state(), there.state()], [before, 'going away']);
});

links('who has closed dials nobody, though it may still hear of a member', () => {
  const own = new LifeClock(new WorldClock());
  const { peers } = setup({ clock: own });
  peers.keepConnected('ws://b:1', nodeId('b'));
  assert.equal(own.pending, 1);
  peers.close();
  peers.keepConnected('ws://d:1', nodeId('d'));
  assert.equal(own.pending, 0, 'no timer keeps the process alive');
});

/** Peers that dial, and all they dialled: when, where, and how to end it. */
const dialling = (parts: Partial<PeersParts> = {}) => {
  const dials: { atMs: number; address: string; end: (code: number) => void }[] = [];
  const world = setup({
    links: {
      dial: (address, _purpose, events) => {
        const end = (code: number) => events.closed(code, '');
        dials.push({ atMs: world.clock.nowMs, address, end });
        return { close: () => undefined } as unknown as Connection;
      },
    } as Links,
    ...parts,
  });
  return { ...world, dials };
};

links('an address where nobody is at home is dialled ever more rarely', () => {
  const { clock, peers, dials } = dialling();
  peers.keepConnected('ws://nobody');
  for (let ended = 0; clock.nowMs < 20 * DEFAULT_CONFIG.redialMaxMs;) {
    clock.advance(10);
    if (dials.length > ended) dials[ended++]!.end(1006);
  }
  const pauses = dials.slice(1).map(({ atMs }, index) => atMs - dials[index]!.atMs);
  assert.ok(pauses[0]! <= DEFAULT_CONFIG.redialMinMs + 20, `${pauses}`);
  assert.ok(pauses.at(-1)! >= DEFAULT_CONFIG.redialMaxMs / 2, `${pauses}`);
});

links('a stranger who says that this node was removed is not believed', () => {
  const by: string[] = [];
  const { clock, peers, dials } = dialling({ retired: (node) => by.push(node) });
  peers.keepConnected('ws://stranger');
  clock.advance(1);
  dials[0]!.end(4410);
  assert.deepEqual(by, []);
});

links('a node that was forgotten is dialled no more, nor is anybody once this one stops', () => {
  const { clock, peers, dials } = dialling();
  for (const node of ['b', 'd']) peers.keepConnected(`ws://${node}`, nodeId(node));
  clock.advance(DEFAULT_CONFIG.redialMaxMs);
  const [toB, toD] = dials;
  peers.forget(nodeId('b'));
  toB!.end(1006);
  clock.advance(10 * DEFAULT_CONFIG.redialMaxMs);
  peers.close();
  toD!.end(1006);
  clock.advance(10 * DEFAULT_CONFIG.redialMaxMs);
  assert.equal(dials.length, 2);
});

links('a member that has moved is dialled where it is now, and only there', () => {
  const { clock, peers, dials } = dialling();
  for (const address of ['ws://old', 'ws://new']) peers.keepConnected(address, nodeId('b'));
  clock.advance(DEFAULT_CONFIG.redialMaxMs);
  assert.deepEqual(
    dials.map(({ address }) => address),
    ['ws://new'],
  );
});

links('what was said on a link that another has replaced is answered on the new one', () => {
  const { clock, asked, dialled } = setup();
  const former = dialled('b', 'b'.repeat(16));
  const next = dialled('b', 'b'.repeat(16));
  asked.length = 0;
  former.say({ type: 'ping' });
  assert.equal(asked.length, 1, 'it did not know yet');
  asked[0]!({ type: 'pong' });
  clock.advance(1);
  assert.deepEqual([former.heard.at(-1), next.heard.at(-1)], ['hello', 'pong']);
  assert.equal(former.state(), 'open');
  clock.advance(DEFAULT_CONFIG.helloTimeoutMs);
  assert.deepEqual([former.state(), next.state()], ['reconnected', 'open']);
});

links('why a node cannot be reached is logged once it lasts, and once for each reason', () => {
  const { clock, peers, failing } = setup();
  const at = { peer: nodeId('b'), remote: 'wss://b:1' };
  peers.keepConnected(at.remote, at.peer);
  const reasons = ['certificate has expired', 'connect ECONNREFUSED'];
  for (const reason of reasons) {
    failing.reason = reason;
    const before = failing.logged.length;
    clock.advance(1000);
    assert.equal(failing.logged.length, before, 'it may only be starting');
    clock.advance(9000);
  }
  assert.deepEqual(
    failing.logged,
    reasons.map((reason) => ({ ...at, reason })),
  );
});

links('what was not sent yet when another link comes goes by that one', () => {
  const { clock, peers, dialled } = setup();
  const former = dialled('b', 'b'.repeat(16));
  peers.broadcast({ type: 'ping' });
  const next = dialled('b', 'b'.repeat(16));
  clock.advance(1);
  assert.deepEqual([former.heard.at(-1), next.heard.at(-1)], ['hello', 'ping']);
});

links('a former life is heard no more, whichever link it spoke on', () => {
  const { clock, asked, dialled } = setup();
  const links = ['b', 'b', 'd'].map((digit) => dialled('b', digit.repeat(16)));
  clock.advance(DEFAULT_CONFIG.suspicion.suspectAfterMs);
  const [late] = asked;
  asked.length = 0;
  for (const link of links.slice(0, 2)) link.say({ type: 'ping' });
  assert.equal(asked.length, 0);
  late!({ type: 'pong' });
  clock.advance(1);
  assert.equal(links[2]!.heard.at(-1), 'hello', 'nor is it answered');
});

links('a link that was left ends with the one that stayed: the peer may know no other', () => {
  const { dialled } = setup();
  const former = dialled('b', 'b'.repeat(16));
  dialled('b', 'b'.repeat(16)).broke();
  assert.equal(former.state(), 'not linked any more');
});

/** Two nodes that are not connected yet, on a network of their own. */
const pair = (seed = 1, secret?: string) => {
  const clock = new WorldClock();
  const network = new SimNetwork(clock, randomStream(seed, 'network'));
  const secrets = secret === undefined ? [] : [new TextEncoder().encode(secret)];
  /** The questions that arrived, by who asked, and the nodes to which a link was lost. */
  const heard: string[] = [];
  const lost: string[] = [];
  /** The side that was dialled sends messages of these types late. */
  const slow = new Set<string>();
  const nodeAt = (self: string): Peers => {
    const ports = network.linksOf(self);
    const peers = new Peers({
      ...{ self: nodeId(self), clock: new LifeClock(clock), random: randomStream(seed, self) },
      ...{ links: ports, digest: nodeDigest, config: DEFAULT_CONFIG },
      trust: { secrets: () => secrets, certificates: 'not-asked' },
      trace: { log: () => undefined },
      stages: new Stages(new LifeClock(clock), { log: assert.fail }),
      hello: () => helloAs(self, 'c', self.repeat(16)),
      featureRefusal: () => undefined,
      ...{ met: () => undefined, digests: () => [], besides: () => [] },
      firstWords: () => [{ type: 'round.at', round: 1, floor: 0, entered: 1, forgotten: 0 }],
      receive: (from, message) => {
        if (message.type === 'roots.ask') heard.push(`${from} ${message.request}`);
      },
      ...{ linksChanged: () => undefined, lost: (node) => lost.push(node) },
      isRetired: () => false,
      idled: () => undefined,
      answeredLate: () => undefined,
    } as Partial<PeersParts> as PeersParts);
    ports.listen((connection) => {
      const send = connection.send.bind(connection);
      connection.send = (frame) =>
        decodePeerFrame(frame).some(({ type }) => slow.has(type))
          ? clock.schedule(() => send(frame), 100)
          : send(frame);
      return peers.accept(connection);
    });
    return peers;
  };
  return { clock, network, a: nodeAt('a'), b: nodeAt('b'), heard, lost, slow };
};

for (const secret of [undefined, 'a secret'])
  links(`no mail is lost when both dial at once, with ${secret ?? 'no secret'}`, () => {
    for (let seed = 1; seed <= 30; seed++) {
      const { clock, a, b, heard, lost } = pair(seed, secret);
      const asked: string[] = [];
      a.keepConnected('ws://b');
      b.keepConnected('ws://a');
      for (let request = 1; request <= 100; request++) {
        for (const [name, peers] of Object.entries({ a, b })) {
          if (peers.linked.length > 0) asked.push(`${name} ${request}`);
          peers.broadcast({ type: 'roots.ask', request });
        }
        clock.advance(0.1);
      }
      clock.advance(2 * DEFAULT_CONFIG.helloTimeoutMs);
      assert.ok(asked.length > 100);
      const unheard = asked.filter((each) => !heard.includes(each));
      assert.deepEqual({ unheard, lost }, { unheard: [], lost: [] }, `seed ${seed}`);
    }
  });

/** `a` has dialled `b`, and neither has used the link for `linkIdleMs`. */
const unusedPair = () => {
  const world = pair();
  const { clock, a, b } = world;
  a.keepConnected('ws://b', nodeId('b'));
  clock.advance(DEFAULT_CONFIG.redialMaxMs);
  b.keepConnected('ws://a', nodeId('a'));
  for (const type of ['ping', 'ping', 'pong']) {
    for (const peers of [a, b]) peers.broadcast({ type });
    clock.advance(10);
  }
  clock.advance(DEFAULT_CONFIG.linkIdleMs);
  return world;
};

links('a peer that keeps its link after an offer keeps it also when it dials again', () => {
  const { clock, a, b, lost } = unusedPair();
  b.keepOpen([nodeId('a')]);
  a.closeIdle();
  clock.advance(10);
  b.keepConnected('ws://a/second');
  clock.advance(2 * DEFAULT_CONFIG.helloTimeoutMs);
  assert.ok(b.routes.every(({ node }) => node === 'a'));
  assert.deepEqual([lost, a.linked, b.linked], [[], ['b'], ['a']]);
});

links('a peer that agrees to an idle link and dials again at once loses no message', () => {
  const { clock, a, b, heard, lost, slow } = unusedPair();
  // The agreement is slow, so the new connection overtakes it.
  slow.add('link.idle');
  a.closeIdle();
  while (b.linked.length > 0) assert.ok(clock.step());
  b.broadcast({ type: 'roots.ask', request: 1 });
  clock.advance(2 * DEFAULT_CONFIG.helloTimeoutMs);
  assert.deepEqual([heard, lost, a.linked, b.linked], [['b 1'], [], ['b'], ['a']]);
});

links('an offer that crosses its own does not close the connection dialled since', () => {
  const { clock, a, b, heard, lost, slow } = unusedPair();
  slow.add('link.idle');
  for (const peers of [a, b]) peers.closeIdle();
  while (b.linked.length > 0) assert.ok(clock.step());
  const asked = Array.from({ length: 150 }, (_, request) => {
    b.broadcast({ type: 'roots.ask', request });
    clock.advance(1);
    return `b ${request}`;
  });
  clock.advance(2 * DEFAULT_CONFIG.helloTimeoutMs);
  assert.deepEqual([heard, lost], [asked, []]);
});

/** `b` greets on its connection `serial`. */
const greet = ({ connected }, serial, start = 'b') => {
  const side = connected();
  side.say({ ...helloAs('b', 'c', start.repeat(16)), serial });
  side.say({ type: 'round.at', round: 1, floor: 0, entered: 1, forgotten: 0 });
  return side;
};

links('of the connections of one dialler the last dialled stays, in any order of arrival', () => {
  for (const order of ['123', '132', '213', '231', '312', '321']) {
    const world = setup();
    const sides = [...order].map((serial) => greet(world, Number(serial)));
    const last = sides[order.indexOf('3')];
    world.peers.broadcast({ type: 'ping' });
    world.clock.advance(1);
    assert.equal(last.heard.at(-1), 'ping', order);
    for (const side of sides) side.say({ type: 'ping' });
    world.clock.advance(DEFAULT_CONFIG.helloTimeoutMs);
    for (const side of sides) assert.equal(side.state() === 'open', side === last, order);
  }
});

links('a new start is heard as soon as the link to the former one breaks', () => {
  const world = setup();
  const [former] = [greet(world, 1), greet(world, 1, 'd')];
  assert.equal(world.asked.length, 1);
  former.broke();
  world.clock.advance(1);
  assert.deepEqual([world.peers.startOf('b'), world.asked.length], ['d'.repeat(16), 2]);
});

links('a new start that waits has a bounded queue, and changes nothing if it leaves', () => {
  const world = setup({ config: { ...DEFAULT_CONFIG, peerBufferBytesMax: 15_000 } });
  const [former, next] = [greet(world, 1), greet(world, 1, 'd')];
  const record = new Uint8Array(10_000);
  for (const request of [1, 2])
    next.say({ type: 'write', request, key: 'k', record, durable: false, round: 0 });
  assert.deepEqual([next.state(), world.peers.dropped], ['open', 1]);
  next.broke();
  world.clock.advance(5000);
  assert.deepEqual([former.state(), world.peers.startOf('b')], ['open', 'b'.repeat(16)]);
});

links('a link that broke unnoticed gives way when the peer dials', () => {
  const { clock, network, a, b, heard } = pair();
  a.keepConnected('ws://b');
  clock.advance(10);
  network.cut('b', 'a');
  network.resetAllOf('b');
  a.broadcast({ type: 'ping' });
  clock.advance(DEFAULT_CONFIG.helloTimeoutMs);
  network.heal();
  b.keepConnected('ws://a');
  clock.advance(10);
  for (const peers of [a, b]) peers.broadcast({ type: 'roots.ask', request: 1 });
  clock.advance(10);
  assert.deepEqual(heard.sort(), ['a 1', 'b 1']);
});

links('a node counts as refused only until nothing answers at its address', () => {
  for (const refusal of [4401, 1015]) {
    let code = 1006;
    const dial = (remote, _purpose, events) => {
      clock.schedule(() => events.closed(code, `reason ${code}`), 1);
      return { remote };
    };
    const { clock, peers } = setup({ links: { dial } });
    peers.keepConnected('wss://b:1', nodeId('b'));
    const refused = [1006, refusal, 1006].map((next) => {
      code = next;
      clock.advance(5000);
      return peers.isRefused(nodeId('b'));
    });
    assert.deepEqual(refused, [false, true, false], `code ${refusal}`);
  }
});

links.run();
