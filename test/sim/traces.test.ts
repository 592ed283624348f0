/** What the inspector records of every kind of call in the comparison's table. */
import * as assert from 'node:assert/strict';
import { showKey } from '../../src/core/base/ids.ts';
import { CLIENT, stepsOf } from '../../src/inspector/data/steps.ts';
import { takeRecord, takeStory, traceOf } from '../../src/inspector/data/story-rows.ts';
import { barsOf, criticalDisks } from '../../src/inspector/data/waterfall.ts';
import { RunRecorder } from '../../src/inspector/recorder/recording.ts';
import { suite } from '../suite.ts';
import { runSituation } from './comparison/driver.ts';
import { KINDS } from './comparison/kinds.ts';
import { SITUATIONS } from './comparison/situations.ts';

const traces = suite('traces of every kind of call');
const DISK_MS = 150;

/** Makes each call once, and returns every request with its steps. */
const requestsIn = async ({ machines, ...situation }) => {
  const recorder = new RunRecorder();
  const once = Object.entries(KINDS).map(([kind, it]) => [kind, { ...it, startsMs: [0] }]);
  const kinds = Object.fromEntries(once);
  await runSituation({ ...situation, kinds, machines: { ...machines, watch: recorder.watch } }, 1);
  const { title, nodes, records, stories } = recorder.recording({ seed: 1, transcript: [] });
  assert.doesNotMatch(title, /left out/);
  const rows = new Map();
  for (const record of records) takeRecord(rows, record);
  for (const story of stories) takeStory(rows, story);
  // The run ends while the last requests still await late answers.
  const untilMs = records.at(-1).atMs - 1000;
  return stories
    .filter(({ bornAtMs }) => bornAtMs < untilMs)
    .map((story) => ({ story, steps: stepsOf(traceOf(rows, story.cause), nodes) }));
};

const messagesIn = (requests, wanted) =>
  new Set(
    requests.flatMap(({ steps }) =>
      steps.flatMap(({ to, what, certainty }) => (to && certainty === wanted ? what : [])),
    ),
  );

const lineOf = (node, type, key, atMs, ms, code) =>
  `${node} ${type} ${key} at ${atMs.toFixed(2)} took ${ms.toFixed(2)}: ${code}`;

/** Adds a line to `lines` for each request that a node answers on its client port. */
const listenToClients = ({ world: { hosts, clock } }, lines) => {
  for (const { id, node } of hosts) {
    const { handle } = node.handler;
    node.handler.handle = (request, reply, deadline) => {
      const {
        type,
        requests: [{ group, channel, names, key = group ?? channel ?? names?.[0] }] = [request],
      } = request;
      const isListed = !deadline?.watched && !['ring', 'status', 'admin', 'scan'].includes(type);
      const atMs = clock.nowMs;
      const hear = (answer) => {
        const shown = key === undefined ? '' : showKey(key);
        if (isListed && !answer.type.startsWith('part'))
          lines.push(lineOf(id, type, shown, atMs, clock.nowMs - atMs, answer.code ?? 'answered'));
        reply(answer);
      };
      handle(request, hear, deadline);
    };
  }
};

for (const name of ['healthy', 'five nodes', 'two sites, scope all']) {
  traces(`${name}: each request has one record, and no message is lost`, async () => {
    const served = [];
    const situation = SITUATIONS[name];
    const arrange = (testbed) => {
      situation.arrange?.(testbed);
      listenToClients(testbed, served);
    };
    const requests = await requestsIn({ ...situation, arrange });
    assert.deepEqual(messagesIn(requests, 'lost'), new Set());
    const paired = messagesIn(requests, 'known');
    for (const type of ['written', 'answer', 'copies', 'operated', 'strong.accepted'])
      assert.ok(paired.has(type), type);

    const listed = requests
      .map(({ story }) => story)
      .filter(({ machine }) => machine !== 'redis' && machine !== 'scan')
      .map(({ node, machine, key, bornAtMs, replyMs, outcome }) =>
        lineOf(
          node,
          machine,
          key,
          bornAtMs,
          replyMs,
          /^[A-Z]/.test(outcome) ? outcome : 'answered',
        ),
      );
    assert.ok(listed.length > 100);
    assert.deepEqual(listed.toSorted(), served.slice(0, listed.length).toSorted());
    for (const { story, steps } of requests) {
      const ends = steps.filter(({ from, to }) => from === CLIENT || to === CLIENT);
      assert.deepEqual(
        ends.map(({ what }) => what),
        [story.command, story.outcome],
      );
      assert.ok(Math.abs(ends[1].atMs - story.replyMs) < 0.001);
    }
  });
}

const slowDisks = ({ world }) => {
  for (const { disk } of world.hosts) disk.faults.commitMs = [DISK_MS, DISK_MS];
};

/** Adds each command of a Redis client to `calls`, with its times at the client. */
const listenToRedisClients = (testbed, calls) => {
  const { clock } = testbed.world;
  const listenTo = (connection) => {
    const call = connection.call.bind(connection);
    let previous;
    connection.call = (command) => {
      const [name] = typeof command === 'string' ? command.split(' ') : command;
      const heard = { name: name.toLowerCase(), sentMs: clock.nowMs, previous };
      previous = heard;
      const end = (outcome) => Object.assign(heard, { outcome, endedMs: clock.nowMs });
      const reply = call(command);
      calls.push(heard);
      reply.then(
        () => end('done'),
        ({ message }) => end(/^-(\w+)/.exec(message)[1]),
      );
      return reply;
    };
    return connection;
  };
  const redisAt = testbed.redisAt.bind(testbed);
  testbed.redisAt = (...where) => {
    const pool = redisAt(...where);
    const connect = pool.connect.bind(pool);
    return Object.assign(pool, { connect: () => listenTo(connect()) });
  };
};

/** A command may wait for the one before it, and so may its reply. The rest is network and CPU. */
const isRecordOf = ({ command, outcome, bornAtMs, replyMs }, call) => {
  const isSoonAfter = (atMs, dueMs) =>
    atMs >= dueMs && atMs < Math.max(dueMs, call.previous?.endedMs ?? 0) + DISK_MS / 5;
  return (
    call.name === command &&
    call.outcome === outcome &&
    isSoonAfter(bornAtMs, call.sentMs) &&
    isSoonAfter(call.endedMs, bornAtMs + replyMs)
  );
};

traces(
  'each Redis command has one record, with the name, outcome and time of its reply',
  async () => {
    const calls = [];
    const requests = await requestsIn({
      arrange: (testbed) => listenToRedisClients(testbed, calls),
      before: slowDisks,
    });
    const listed = requests
      .map(({ story }) => story)
      .filter(({ machine }) => machine === 'redis')
      .toSorted((a, b) => a.bornAtMs - b.bornAtMs);
    assert.ok(listed.length > 20, `${listed.length} commands`);
    const untilMs = listed.at(-1).bornAtMs;
    const unlisted = new Set(
      calls.filter(({ sentMs }) => sentMs < untilMs).toSorted((a, b) => a.endedMs - b.endedMs),
    );
    for (const story of listed) {
      const call = unlisted.values().find((each) => isRecordOf(story, each));
      assert.ok(unlisted.delete(call), JSON.stringify(story));
    }
    assert.deepEqual(unlisted, new Set());
  },
);

traces('with slow disks, every write blames the disks', async () => {
  const requests = await requestsIn({ before: slowDisks });
  const slow = requests.filter(({ story }) => story.why === 'slow' && story.replyMs >= DISK_MS);
  assert.ok(slow.length > 50);
  const unexplained = slow.flatMap(({ story: { command, key, replyMs }, steps }) => {
    const disks = criticalDisks(barsOf(steps), replyMs);
    const waitedMs = disks.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
    return waitedMs >= 0.9 * DISK_MS
      ? []
      : `${command} ${key}: ${Math.round(waitedMs)} of ${Math.round(replyMs)} ms`;
  });
  assert.deepEqual(unexplained, []);
});

traces('a Redis PUBLISH has its channel, and an unknown command a title of its own', async () => {
  const strike = async (testbed) => {
    const redis = testbed.redisAt(testbed.world.hosts[0]);
    await redis.call('PUBLISH news x');
    await assert.rejects(redis.call('SECRET x'));
  };
  const titles = (await requestsIn({ strike })).map(({ story }) => `${story.command} ${story.key}`);
  for (const title of ['publish news', 'unknown command '])
    assert.ok(titles.includes(title), title);
});

traces('a broken link loses messages', async () => {
  const requests = await requestsIn(SITUATIONS['a broken link at another node']);
  assert.ok(messagesIn(requests, 'lost').size > 0);
});

traces.run();
