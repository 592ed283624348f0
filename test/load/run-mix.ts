/** Runs one mix against running servers, and checks each reply and the counters. */
import * as assert from 'node:assert/strict';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { encoded } from '../redis/resp-client.ts';
import { ioredis } from './drivers.ts';
import { STORED, STRONG, VALUE_SIZES, storedKey, valueOf } from './mixes.ts';

const range = (length) => [...Array(length).keys()];
let runs = 0;

export const storeValues = async (server) => {
  const { calls, close } = await ioredis(server, assert.fail);
  for (const bytes of VALUE_SIZES)
    for (const at of range(STORED)) await calls.set(storedKey(bytes, at), valueOf(bytes));
  close();
};

/** Asks for many large values, and reads them at 2 MB a second. */
export const slowReader = ({ redis }, lost) => {
  const { hostname, port } = new URL(redis);
  const socket = connect(port, hostname).on('error', lost).on('end', lost);
  for (const at of range(400)) socket.write(encoded(['GET', storedKey(1e6, at)]));
  socket.on('data', ({ length }) => {
    socket.pause();
    setTimeout(() => socket.resume(), length / 2000);
  });
  return { close: () => socket.destroy() };
};

/** Returns how many calls succeeded, and the errors of the others and of lost connections. */
export const runMix = async (servers, driver, { jobs, slowReaders = 0, busyMs = 0, isSpread }) => {
  const outcome = { succeeded: 0, errors: [] };
  const lost = () => outcome.errors.push(new Error('a connection was lost'));
  const counters = new Map();

  const count = async (key, increment) => {
    if (!counters.has(key)) counters.set(key, { numbers: new Set(), unknown: 0 });
    const counter = counters.get(key);
    const number = await increment(key).then(Number, (error) => {
      if (error.outcome !== 'refused' && !error.message.startsWith('REFUSED')) counter.unknown += 1;
      throw error;
    });
    assert.ok(!counter.numbers.has(number), `${key} gave ${number} twice`);
    counter.numbers.add(number);
  };

  const call = async ({ calls }, { bytes = 100, ...job }, own, at) => {
    const name = job.calls[at % job.calls.length];
    const isWhole = (value) => value.length === bytes;
    const many = (keyOf) => range(STORED).map(keyOf);
    if (name === 'get') assert.ok(isWhole(await calls.get(storedKey(bytes, at >> 1))));
    else if (name === 'set') await calls.set(`${own}:${at}`, valueOf(bytes));
    else if (name === 'mget')
      assert.ok((await calls.mget(many((n) => storedKey(bytes, n)))).every(isWhole));
    else if (name === 'mset')
      await calls.mset(
        many((n) => `${own}:${at}:${n}`),
        valueOf(bytes),
      );
    else if (name === 'pop') assert.equal((await calls.pop(`${own}:list`)).length, 2);
    else
      await count(job.hasOneCounter ? job.prefix : `${job.prefix}:count:${at % 1000}`, calls[name]);
    outcome.succeeded += 1;
  };

  const work = async (client, job, own) => {
    for (const round of range(job.rounds ?? 1)) {
      const sent = range(job.length).map((at) => call(client, job, own, round * job.length + at));
      await Promise.all(sent.map((each) => each.catch((error) => outcome.errors.push(error))));
      await sleep(job.restMs ?? 0);
    }
  };

  const clients = range(slowReaders).map(() => slowReader(servers[0], lost));
  try {
    const starts = [];
    for (const job of jobs) {
      const prefix = `${job.isStrong ? STRONG : ''}job${++runs}`;
      for (const at of range(job.connections)) {
        const client = await driver(servers[isSpread ? at % servers.length : 0], lost);
        clients.push(client);
        starts.push(() => work(client, { ...job, prefix }, `${prefix}:${at}`));
      }
    }
    const working = starts.map((start) => start());
    await sleep(1);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, busyMs);
    await Promise.all(working);
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }

  const { calls, close } = await ioredis(servers[0], lost);
  const values = await calls.mget([...counters.keys(), 'absent']).finally(close);
  for (const [key, { numbers, unknown }] of counters) {
    const surplus = Number(values.shift()) - numbers.size;
    if (surplus < 0 || surplus > unknown)
      outcome.errors.push(new Error(`${key} is off by ${surplus}`));
  }
  return outcome;
};
