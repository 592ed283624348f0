/** A node that is late lets only so many wait, and fewer for one key. */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import type { HandledRequest } from '../../src/wire/client-messages.ts';
import { suite } from '../suite.ts';
import { cluster, codeOf } from './cluster.ts';

const stories = suite('one hot key leaves room for the others');

const getOf = (key: string): HandledRequest => ({
  ...{ type: 'get', key: keyOfText(key), r: 2, strict: false, timeoutMs: 3000 },
});

stories(
  'a node that was late within a second takes eight writes for a key, and batches up to half its room',
  () => {
    const { world, putOf } = cluster();
    const { clock, hosts } = world;
    /** Of so many requests at once. */
    const refusedOf = (requests: readonly HandledRequest[]): number => {
      const answers: string[] = [];
      for (const request of requests) {
        world.ask(hosts[0]!, request, (reply) => answers.push(codeOf(reply)));
      }
      clock.advance(100);
      assert.equal(answers.length, requests.length);
      return answers.filter((code) => code === 'OVERLOADED').length;
    };
    const gets = Array.from({ length: 80 }, () => getOf('hot'));
    const puts = () =>
      gets.map((_, i) => putOf(0, `${i}`, { key: keyOfText('batched'), mode: 'last-write-wins' }));
    const retry = { key: keyOfText('hot'), attempt: 2 };
    const retries = Array.from({ length: 20 }, (_, i) => putOf(0, `${i}`, retry));
    assert.equal(refusedOf(puts()), 0, 'in time: whoever asks is let in');

    // While somebody waits it looks at itself, and stands still meanwhile.
    world.ask(hosts[0]!, getOf('hot'), () => undefined);
    clock.advance(2);
    hosts[0]!.clock.pause(60);
    clock.advance(100);

    assert.equal(refusedOf(retries), 12);
    assert.equal(refusedOf(retries), 12, 'who has an answer waits no more');
    assert.equal(refusedOf([...gets.slice(0, 4), ...retries]), 12, 'reads do not count');
    const admitted = gets.length - refusedOf(puts());
    assert.ok(admitted >= 45 && admitted <= 64, 'half of a room that grows back from 90 to 128');
    assert.equal(refusedOf(gets), 0);
    assert.equal(refusedOf(Array.from({ length: 100 }, (_, i) => getOf(`other ${i}`))), 0);

    clock.advance(1000);
    assert.equal(refusedOf(puts()), 0, 'that was long ago');
  },
);

stories.run();
