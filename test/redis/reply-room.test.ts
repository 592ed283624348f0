/** A read gives up the room of a small reply when it takes that of a large one (RULES A20). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { portWith } from './mock-port.ts';

const room = suite('the room of a reply');

const VALUE = new Uint8Array(600_000);

for (const [cause, enlarge] of Object.entries({
  'its reply grows': ({ asked }) => asked.shift().answer(VALUE),
  'a write of its key follows': ({ client }) => client.send('DEL a'),
})) {
  room(`an MGET changes its room when ${cause}, and keeps none in the end`, () => {
    const world = portWith();
    const { client, asked, budget } = world;
    const claims = () => ['small reply', 'large reply'].map((kind) => budget.rooms[kind].size);
    client.send('MGET a b c');
    asked.shift().answer(VALUE);
    assert.deepEqual(claims(), [1, 0]);
    enlarge(world);
    assert.deepEqual(claims(), [0, 1]);
    for (const { text, answer } of asked.splice(0)) answer(text === 'a: del' ? 1n : null);
    world.time.advance(10);
    assert.deepEqual([client.heard()[0].length, claims(), budget.heldBytes], [4, [0, 0], 0]);
  });
}

room.run();
