/** The inspector's Data view in a real Chromium, over three nodes that allow different things. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect, isDeepStrictEqual } from 'node:util';
import { launchChromium } from '../../bench/support/chromium.ts';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { sortKey } from '../../src/client/index.ts';
import { cbor } from '../../src/client/datatypes/codecs.ts';
import { tokenHash } from '../../src/node/clients/client-api/client-access.ts';
import { eventually } from '../eventually.ts';
import { startCluster, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const data = suite('the Data view');
const MARKUP = '<img src=x onerror=alert(1)>';

const complaints = [];
/** All that the nodes have sent to the page in this test. */
let frames = [];
let directory, browser, page, db;
/** `open` allows everything, `closed` nothing, and `blind` writes but shows no values. */
const nodes = {};

data.before(async () => {
  directory = mkdtempSync(join(tmpdir(), 'coterie-data-'));
  const allowed = {
    open: { showValues: true, faults: 'allowed' },
    closed: {},
    blind: { faults: 'allowed' },
  };
  const shared = { partitions: 16, strong: ['strong:'], admin: '127.0.0.1:0' };
  const cluster = await startCluster(Object.keys(allowed), (id) => ({ ...shared, ...allowed[id] }));
  for (const node of cluster.nodes) nodes[node.id] = node;
  db = nodes.closed.client();
  browser = await launchChromium();
  page = await browser.newPage({ viewport: { width: 1280, height: 860 } });
  page.setDefaultTimeout(15_000);
  page.on('pageerror', (error) => complaints.push(error.message));
  page.on('websocket', (socket) =>
    socket.on('framereceived', ({ payload }) => frames.push(payload)),
  );
  await db.put(['ready', ''], '');
});

data.after(async () => {
  await browser?.close();
  await db?.close();
  await Promise.all(Object.values(nodes).map((node) => node.stop()));
  rmSync(directory, { recursive: true, force: true });
});

data.after.each(() => assert.deepEqual(complaints, []));

const visit = async (id, place = {}) => {
  // The page would ask before it leaves an entry that is still being written.
  await page.getByText('saving…').waitFor({ state: 'hidden' });
  await page.goto(`${nodes[id].inspectorUrl}#data?${new URLSearchParams(place)}`);
};
const panel = (name) => page.locator(`[data-panel=${name}]`);
const button = (name, within = panel('value')) => within.getByRole('button', { name, exact: true });
const says = (name, text) => panel(name).filter({ hasText: text }).waitFor();
const sibling = (text) => panel('value').locator('article', { hasText: text });
const firstCells = (name) => panel(name).locator('td:first-child').allTextContents();
const shownValues = async () => (await panel('value').locator('pre').allTextContents()).sort();
const stored = async (key) => (await db.get(key, { r: 3 })).texts().toSorted();
const editorGone = () => page.locator('.editor').waitFor({ state: 'detached' });

data('keys and groups are found and opened by keyboard, and stay text', async () => {
  await db.put(`shop:${MARKUP}`, MARKUP);
  await db.put(Uint8Array.of(...Buffer.from('shop:'), 0xff), 'of a binary key');
  await db.put(['shop:rows', MARKUP], MARKUP);
  await db.put('other', 'x');
  await page.goto(nodes.open.inspectorUrl);
  await page.keyboard.press('7');
  await says('search', 'other');
  await panel('search')
    .locator('tr', { hasText: /shop:\s*3 keys/ })
    .click();
  await says('search', 'shop:rows');
  await page.keyboard.type('/shop:\n');
  await says('search', '3 found');
  const names = [`shop:${MARKUP}`, 'shop:\\xff', 'shop:rows'];
  assert.deepEqual(await firstCells('search'), names);
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  await sibling('of a binary key').waitFor();
  await page.reload();
  await sibling('of a binary key').waitFor();
  await panel('search').getByText(MARKUP).click();
  await sibling(MARKUP).waitFor();
  await panel('search').getByText('shop:rows').click();
  await panel('group').locator('tbody tr').click();
  await sibling(MARKUP).waitFor();
  assert.deepEqual(await firstCells('group'), [MARKUP]);
  assert.equal(await page.locator('main img').count(), 0);
  await page.keyboard.press('Escape');
  await panel('value').waitFor({ state: 'detached' });
  // This page records every request, but not the scans of its own searches.
  await page.keyboard.press('2');
  await says('requests', 'shop:rows');
  assert.ok((await panel('requests').locator('tr', { hasText: 'scan' }).count()) < 16);
});

data('a star finds keys by any part of their names, and CBOR is decoded', async () => {
  await db.as(cbor()).set('user:ada:x', { tags: new Set(['a']), at: new Date(0), big: 2n ** 60n });
  for (const key of ['ada?', 'a*da', 'user:adb']) await db.put(key, 'x');
  const searches = { '*ada*': ['ada?', 'user:ada:x'], '*a?': ['ada?'], 'a\\x2a': ['a*da'] };
  for (const [find, names] of Object.entries(searches)) {
    await visit('open', { find, key: 'user:ada:x' });
    const isFound = async () => String(await firstCells('search')) === String(names);
    await eventually(`${find} finds ${names}`, isFound);
  }
  await sibling('Decoded from CBOR').waitFor();
  const text = '{"tags":Set["a"],"at":Date("1970-01-01T00:00:00.000Z"),"big":1152921504606846976}';
  assert.equal((await shownValues())[0].replaceAll(/\s/g, ''), text);
});

data('a refused write is listed as failed, and the labels of its chart can be read', async () => {
  await page.goto(`${nodes.open.inspectorUrl}#requests`);
  // The list stands still under the pointer.
  await page.mouse.move(0, 0);
  const writer = nodes.open.client();
  await writer.setOf('refused:typed').add('a');
  for (const key of ['refused:plain', 'strong:refused']) await writer.put(key, 'first');
  const writes = [
    ['put refused:plain', () => writer.put('refused:plain', 'x', { ifAbsent: true })],
    ['incrby refused:typed', () => writer.increment('refused:typed')],
    ['put strong:refused', () => writer.put('strong:refused', 'x', { ifAbsent: true })],
  ];
  const rowOf = (text) =>
    panel('requests').locator('tr:has(.tag.failed)', {
      hasText: new RegExp(text.replaceAll(' ', '\\s*')),
    });
  for (const [text, write] of writes) {
    // Until the page's wish has reached all nodes, a request may not be recorded.
    const isListed = async () => {
      await assert.rejects(write());
      return (await rowOf(text).count()) > 0;
    };
    await eventually(`${text} is listed`, isListed, { everyMs: 300 });
  }
  await rowOf(writes[2][0]).first().click();
  const scale = await page.locator('.chart svg').evaluate((svg) => svg.getScreenCTM().a);
  assert.ok(scale > 0.84, `drawn at ${scale}`);
});

data('siblings appear live as text, JSON and hex, and one can be kept', async () => {
  await visit('open', { key: 'cart' });
  await says('value', 'No value');
  await db.put('cart', '{"id":12345678901234567890}');
  await db.put('cart', 'milk');
  await says('value', '2 siblings');
  const [left, right] = await Promise.all(['milk', 'id'].map((t) => sibling(t).boundingBox()));
  assert.equal(left.y, right.y);
  assert.match((await shownValues())[1], /\n {2}"id"/);
  await button('hex').click();
  await sibling('6d 69 6c 6b').waitFor();
  await button('JSON').click();
  await sibling('Not JSON').waitFor();
  assert.deepEqual(await shownValues(), ['milk', '{\n  "id": 12345678901234567890\n}']);
  await button('text', page.getByLabel('show as')).click();
  await button('keep only this', sibling('milk')).click();
  await sibling('id').waitFor({ state: 'detached' });
  assert.deepEqual(await stored('cart'), ['milk']);
});

data('an edit replaces only what was shown when it began; a delete asks first', async () => {
  await db.put('note', 'first');
  await visit('open', { key: 'note' });
  await button('edit', sibling('first')).click();
  await page.keyboard.type(', edited');
  await db.put('note', 'meanwhile');
  await says('value', 'changed since you started editing');
  await page.keyboard.press('Control+Enter');
  await editorGone();
  assert.deepEqual(await stored('note'), ['first, edited', 'meanwhile']);
  await sibling('edited').waitFor();
  await button('delete').click();
  await says('value', 'Delete all 2 siblings?');
  await button('yes, delete').click();
  await says('value', 'Deleted or expired');
  assert.deepEqual(await stored('note'), []);
});

data('bad input is named, and bytes that are no text are edited as hex', async () => {
  await visit('open', { find: 'a\\q', key: 'k'.repeat(1025) });
  await says('search', 'a backslash in the prefix is not a valid escape');
  await says('value', /1,?024 bytes/);
  await db.put('bytes', Uint8Array.of(0xff, 0));
  await visit('open', { key: 'bytes' });
  await button('edit', sibling('Not UTF-8')).click();
  const field = page.getByLabel('new value');
  assert.equal(await field.inputValue(), 'ff 00');
  for (const [typed, format, message] of [
    ['ff 0g', 'hex', 'expected hex digits, found "g"'],
    ['{', 'JSON', 'this is not JSON'],
    ['x'.repeat(40_000), 'text', 'can write at most 32768'],
  ]) {
    await field.fill('');
    await button(format, page.locator('.editor')).click();
    await field.fill(typed);
    await button('save').click();
    await says('value', message);
  }
  await field.fill('x'.repeat(32_768));
  await button('save').click();
  await editorGone();
  assert.deepEqual(await stored('bytes'), ['x'.repeat(32_768)]);
});

data('a group is paged in both directions, and its page is live', async () => {
  const put = async (numbers) => {
    const rows = numbers.map((n) => ({ key: ['meter', sortKey(n)], value: `reading ${n}` }));
    for await (const { error } of db.putMany(rows)) assert.equal(error, undefined);
  };
  const count = (from, length) => Array.from({ length }, (_, index) => from + index);
  const shows = (numbers) =>
    eventually(
      `rows from ${numbers[0]}`,
      async () => `${await firstCells('group')}` === `${numbers}`,
    );
  await put(count(0, 120));
  await visit('open', { group: 'meter' });
  await shows(count(0, 50));
  await button('next', panel('group')).click();
  await shows(count(50, 50));
  await db.delete(['meter', sortKey(50)]);
  await put([99]);
  await shows(count(51, 49));
  await panel('group').getByText('2 siblings').click();
  await says('value', 'Row 99 2 siblings');
  await button('next', panel('group')).click();
  await shows(count(100, 20));
  await button('previous', panel('group')).click();
  await shows(count(51, 50));
  await page.getByLabel('last first').check();
  await shows(count(70, 50).toReversed());
  // The page does not grow with the group.
  await put(count(120, 200));
  await says('group', 'reading 319');
  assert.ok((await firstCells('group')).length <= 100);
});

data('of large values only the beginning is sent, and nothing sticks out', async () => {
  for (const letter of 'abc') await db.put(['large', 'row'], letter.repeat(1_000_000));
  frames = [];
  await visit('open', { group: 'large', sort: 'row' });
  await says('value', 'Showing the first 32.0 KiB');
  await says('group', '2.86 MiB');
  assert.ok(Math.max(...frames.map(({ length }) => length)) < 500_000);
  assert.equal(await button('edit').count(), 0);
  await page.setViewportSize({ width: 390, height: 844 });
  assert.ok((await page.evaluate('document.documentElement.scrollWidth')) <= 390);
  const { x, width } = await page.locator('[data-view-button=data]').boundingBox();
  assert.ok(x + width <= 390);
  await page.setViewportSize({ width: 1280, height: 860 });
  await button('keep only this', sibling('bbb')).click();
  await sibling('aaa').waitFor({ state: 'detached' });
  assert.ok(`${await stored(['large', 'row'])}` === 'b'.repeat(1_000_000));
});

data('without --show-values no byte of a value reaches the page', async () => {
  const secrets = ['swordfish-one', 'swordfish-three'];
  for (const secret of secrets) await db.put(['vault', 'a'], secret);
  await page.goto('about:blank');
  frames = [];
  await visit('closed', { group: 'vault', sort: 'a' });
  await says('group', '28 B');
  await sibling('13 B').waitFor();
  await says('value', 'values need --show-values. Changes from this page need --allow-faults');
  assert.deepEqual(await panel('value').getByRole('button').allInnerTexts(), ['close']);
  await visit('blind', { group: 'vault', sort: 'a' });
  await button('keep only this', sibling('15 B')).click();
  await sibling('13 B').waitFor({ state: 'detached' });
  assert.deepEqual(await stored(['vault', 'a']), [secrets[1]]);
  const sent = frames.join();
  assert.match(sent, /"sizes"/);
  for (const encoding of ['utf8', 'base64', 'hex']) {
    assert.ok(!sent.includes(Buffer.from('swordfish').toString(encoding)), encoding);
  }
});

data(
  'typed keys appear live, can be deleted, and show only their sizes if values are hidden',
  async () => {
    const tags = db.setOf(['typed', 'tags']);
    await tags.add(MARKUP, 'marlin');
    await db.increment(['typed', 'hits'], 7);
    await db.mapOf(['typed', 'user']).set('name', 'haddock');
    await page.goto('about:blank');
    frames = [];
    await visit('closed', { group: 'typed', sort: 'tags' });
    await says('group', 'map of 1 field');
    await says('value', 'set, 2 members');
    assert.doesNotMatch(frames.join(), /marlin|haddock/);
    await visit('open', { group: 'typed', sort: 'tags' });
    await says('group', 'name=haddock');
    await tags.add(...Array.from({ length: 200 }, (_, i) => `tag ${i}`));
    await says('value', '202 members');
    assert.deepEqual((await firstCells('value')).slice(0, 2), [MARKUP, 'marlin']);
    await button('next').click();
    await says('value', 'tag 150');
    assert.equal(await button('new value').count(), 0);
    await button('delete').click();
    await button('yes, delete').click();
    await says('value', 'Deleted or expired');
    assert.equal(await tags.size(), 0);
  },
);

data('the entries of a collection in another database are added, edited and removed', async () => {
  const key = { database: 2, name: 'scores' };
  await db.operate(key, [
    ['zadd', 1, 'ann'],
    ['expire', 36_000],
  ]);
  await visit('open');
  await page.getByLabel('database').selectOption('2');
  await panel('search')
    .locator('tr', { hasText: /sorted set\s*1 member\s*10 h/ })
    .click();
  const row = (text) => panel('value').locator('tr', { hasText: text });
  const score = async (text) => {
    await page.getByLabel('score').fill(text);
    await page.keyboard.press('Enter');
  };
  await page.getByLabel('member').fill('bob');
  await score('many');
  await says('value', 'Nothing was written: value is not a valid float');
  await button('edit again').click();
  await score('2');
  await says('search', '2 members');
  await button('edit', row('ann')).click();
  await score('2.5');
  await row('2.5').waitFor();
  page.once('dialog', (dialog) => dialog.accept());
  await button('remove', row('bob')).click();
  await row('bob').waitFor({ state: 'detached' });
  assert.deepEqual(await panel('value').locator('td.key').allInnerTexts(), ['ann', '2.5']);
});

const storedAs = (codec) => button(codec, page.getByLabel('stored as')).click();
const entry = (text) => panel('value').locator('tbody tr', { hasText: text });
const box = (name) => panel('value').getByLabel(name, { exact: true });
const enter = async (name, text) => {
  await box(name).fill(text);
  await page.keyboard.press('Enter');
};
const becomes = (read, expected) => {
  let found;
  return eventually(
    () => inspect({ expected, found }),
    async () => isDeepStrictEqual((found = await read()), expected),
    { withinMs: 15_000 },
  );
};
/** Answers the question that `action` must cause, and returns its text. */
const answering = async (answer, action) => {
  const asked = page.waitForEvent('dialog').then(async (dialog) => {
    await dialog[answer]();
    return dialog.message();
  });
  return (await Promise.all([asked, action()]))[0];
};

data('CBOR entries are changed by their bytes, and edited only if they encode again', async () => {
  const people = db.mapOf('people', { codec: cbor() });
  await people.set('ada', { name: 'Ada', age: 36 });
  await people.set('dated', { at: new Date(0) });
  await db.operate('people', [['hset', 'binary', Uint8Array.of(0xff, 0)]]);
  await visit('open', { key: 'people' });
  await storedAs('CBOR');
  await button('edit', entry('Ada')).click();
  await enter('value', (await box('value').inputValue()).replace('36', '37'));
  await entry('37').waitFor();
  assert.deepEqual(await people.get('ada'), { name: 'Ada', age: 37 });
  for (const name of ['dated', 'binary']) assert.ok(await button('edit', entry(name)).isDisabled());

  const members = [{ id: 1 }, { at: new Date(0) }].map((member) => cbor().encode(member));
  await db.operate('ranks', [['zadd', 1, members[0], 2, members[1]]]);
  await visit('open', { key: 'ranks' });
  for (const [member, score] of Object.entries({ id: '3.5', Date: '4.5' })) {
    await button('edit', entry(member)).click();
    await enter('score', score);
    await entry(score).waitFor();
  }
  const { results } = await db.operate('ranks', [['zcard'], ['zrank', members[1]]]);
  assert.deepEqual(results, [2n, 1n]);
  await answering('accept', () => button('remove', entry('Date')).click());
  await entry('Date').waitFor({ state: 'detached' });
});

data('entries are stored as typed, and a field has escapes only on request', async () => {
  const typed = String.raw`{"say":"a \"b\"", "path":"C:\temp"}`;
  await db.mapOf('typed:map').set('first', 'x');
  await visit('open', { key: 'typed:map' });
  await page.getByLabel('escapes').uncheck();
  await box('field').fill(String.raw` CORP\tom`);
  await enter('value', 'plain ');
  await becomes(() => db.mapOf('typed:map').get(String.raw` CORP\tom`), 'plain ');
  await becomes(() => entry('plain').locator('mark').allTextContents(), [' ', ' ']);
  await page.getByLabel('escapes').check();
  await box('field').fill(String.raw`a\tb`);
  await enter('value', `${typed}\nsecond line`);
  await becomes(() => db.mapOf('typed:map').get('a\tb'), `${typed}\nsecond line`);
  const marks = entry(`${typed}\\nsecond line`).locator('mark');
  await becomes(() => marks.allTextContents(), ['\\t', '\\n']);
  await page.getByLabel('escapes').uncheck();
  await page.getByLabel('prefix or name').fill(String.raw`CORP\tom`);
  await button('open as key', panel('search')).click();
  await button('new value').click();
  await box('new value').fill('his');
  await button('save').click();
  await becomes(() => stored(String.raw`CORP\tom`), ['his']);
  await db.setOf('typed:set').add('first');
  await visit('open', { key: 'typed:set' });
  await enter('member', typed);
  await entry(typed).waitFor();
  assert.ok(await db.setOf('typed:set').has(typed));
});

data('entries that are typed while others are written are all stored, in order', async () => {
  const slowDown = (delayMs) =>
    nodes.open.client().admin('fault.apply', { fault: { type: 'slow-disk', delayMs } });
  await db.listOf('words').push('zero');
  await visit('open', { key: 'words' });
  await box('element').focus();
  await slowDown(100);
  await page.keyboard.type('one\ntwo\nthree\n', { delay: 60 });
  await page.keyboard.type('4\n5\n6\n');
  await slowDown(0);
  const cells = () => panel('value').locator('td.key').allInnerTexts();
  await becomes(cells, ['zero', 'one', 'two', 'three', '4', '5', '6']);
  assert.equal(await panel('value').locator('th').last().innerText(), 'remove');
});

data('a field is overwritten only after a question, and is looked up and renamed', async () => {
  const map = db.mapOf('wide');
  const fields = Array.from({ length: 60 }, (_, n) => [`f${n}`, n]);
  await db.operate('wide', [['hset', 'zebra', 'stripes', ...fields.flat()]]);
  await visit('open', { key: 'wide' });
  await storedAs('text');
  assert.match(await answering('dismiss', () => enter('field', 'zebra')), /zebra exists/);
  await says('value', 'was not overwritten');
  await button('edit again').click();
  assert.equal(await map.get('zebra'), 'stripes');
  await answering('accept', () => enter('value', 'black'));
  await enter('whole name to look up', 'zebr');
  await says('value', 'No field found');
  await enter('whole name to look up', 'zebra');
  await button('edit', entry('black')).click();
  await enter('field', 'okapi');
  await becomes(() => Promise.all([map.get('zebra'), map.get('okapi')]), [undefined, 'black']);

  await db.operate('laps', [['zadd', 1, 'ann', 2, 'bob']]);
  await visit('open', { key: 'laps' });
  await storedAs('text');
  await enter('whole name to look up', 'bob');
  await becomes(() => panel('value').locator('td:not(.number)').allInnerTexts(), ['1', 'bob', '2']);
  await button('edit').click();
  await box('member').fill('rob');
  await enter('score', 'many');
  await says('value', 'not a valid float');
  assert.deepEqual((await db.operate('laps', [['zrank', 'bob']])).results, [1n]);
  await button('dismiss').click();
});

data('an unsaved edit is dropped only after a question', async () => {
  await db.put('draft:plain', 'old');
  await db.operate('draft:map', [['hset', 'one', 'x', 'two', 'y']]);
  await visit('open', { find: 'draft:', key: 'draft:map' });
  await button('edit', entry('one')).click();
  await box('value').fill('typed');
  await answering('dismiss', () => button('edit', entry('two')).click());
  const openPlain = () => panel('search').getByText('draft:plain').click();
  await answering('dismiss', openPlain);
  assert.equal(await box('value').inputValue(), 'typed');
  await answering('accept', openPlain);
  await button('edit', sibling('old')).click();
  await box('new value').fill('typed');
  const address = page.url();
  for (const leave of [
    () => page.click('[data-view-button=ring]'),
    () => page.getByLabel('database').selectOption('1'),
    () => button('close').click(),
    () => page.evaluate('history.back()'),
    () => page.evaluate('location.reload()'),
  ]) {
    await answering('dismiss', leave);
    await becomes(() => page.evaluate('location.href'), address);
    assert.equal(await box('new value').inputValue(), 'typed');
    assert.equal(await page.getByLabel('database').inputValue(), '0');
  }
  await button('save').click();
  await editorGone();
  await button('close').click();
  await panel('value').waitFor({ state: 'detached' });
});

data('a delete is refused if a newer value was set', async () => {
  await db.set('overtaken', 'old');
  await visit('open', { key: 'overtaken' });
  await button('delete').click();
  await db.set('overtaken', 'newer');
  await says('value', 'The key has changed');
  await button('yes, delete').click();
  await says('value', 'Nothing was written');
  assert.deepEqual(await stored('overtaken'), ['newer']);
});

data('an edit or rename is refused if the entry has changed meanwhile', async () => {
  const map = db.mapOf('raced');
  await map.set('name', 'old');
  await visit('open', { key: 'raced' });
  await button('edit').click();
  await map.set('name', 'newer');
  await enter('field', 'renamed');
  await says('value', 'the entry has changed');
  assert.deepEqual([await map.get('name'), await map.get('renamed')], ['newer', undefined]);
  await button('dismiss').click();
});

data('a typed entry stays while its collection is empty', async () => {
  await db.listOf('queue').push('job');
  await visit('open', { key: 'queue' });
  await box('element').fill('typed');
  await db.operate('queue', [['lpop']]);
  await says('value', 'Deleted or expired');
  assert.equal(await box('element').inputValue(), 'typed');
  await button('append').click();
  await entry('typed').waitFor();
});

/** Opens `key` in a page of its own, and lets `divert` handle the answer to each applied write. */
const pageDiverting = async (key, divert) => {
  const own = await browser.newPage();
  await own.routeWebSocket(/feed/, (socket) =>
    socket
      .connectToServer()
      .onMessage((message) =>
        message.includes('"answer":"applied"') ? divert(socket, message) : socket.send(message),
      ),
  );
  await own.goto(`${nodes.open.inspectorUrl}#data?${new URLSearchParams({ key })}`);
  return own;
};

data('a value cannot be typed on while it is being saved', async () => {
  await db.put('slow', 'a');
  let answer;
  const own = await pageDiverting('slow', (socket, message) => {
    answer = () => socket.send(message);
  });
  const field = own.getByLabel('new value');
  await button('edit', own).click();
  await own.keyboard.type('b');
  await own.keyboard.press('Control+Enter');
  await own.keyboard.type('c');
  assert.equal(await field.inputValue(), 'ab');
  await own.locator('article pre', { hasText: 'ab' }).waitFor();
  const shown = await own.locator('[data-panel=value]').innerText();
  assert.match(shown, /saving…/);
  assert.doesNotMatch(shown, /The key has changed/);
  assert.ok(await button('cancel', own).isDisabled());
  await eventually('the node has answered', () => answer !== undefined);
  answer();
  await field.waitFor({ state: 'detached' });
  await own.close();
  assert.deepEqual(await stored('slow'), ['ab']);
});

data('a CBOR entry refuses a number that it would round', async () => {
  const map = db.mapOf('counts', { codec: cbor() });
  await map.set('small', { n: 1 });
  await map.set('huge', { n: 9007199254740993n });
  await visit('open', { key: 'counts' });
  assert.ok(await button('edit', entry('huge')).isDisabled());
  await button('edit', entry('small')).click();
  for (const number of ['9007199254740993', '-9007199254740993.0', '1e999']) {
    await enter('value', `{"n":${number}}`);
    await says('value', `the number ${number} cannot be stored exactly`);
    await button('edit again').click();
  }
  assert.deepEqual(await map.get('small'), { n: 1 });
  const exact = { n: 2 ** 53, text: '"9007199254740993', ratio: 0.1 + 0.2, large: 6.02e23 };
  await enter('value', JSON.stringify(exact));
  await becomes(() => map.get('small'), exact);
});

data('a write that gets no answer is not shown as one that failed', async () => {
  await db.listOf('unanswered').push('first');
  const own = await pageDiverting('unanswered', (socket) => socket.close());
  await own.getByLabel('element').fill('second');
  await own.keyboard.press('Enter');
  const failure = await own.getByRole('alert').filter({ hasText: 'second' }).innerText();
  await own.close();
  assert.match(failure, /It may or may not have been written: the connection broke/);
  assert.deepEqual((await db.operate('unanswered', [['llen']])).results, [2n]);
});

data("a key shows its last sibling's TTL, and a kept sibling keeps its own", async () => {
  await db.put('mixed', 'permanent');
  await db.put('mixed', 'brief', { ttlMs: 36_000_000 });
  await visit('open', { find: 'mixed', key: 'mixed' });
  await says('search', '2 siblings');
  await sibling('brief').waitFor();
  assert.equal(await panel('search').locator('td').last().innerText(), '');
  assert.doesNotMatch(await panel('value').innerText(), /left/);
  await button('keep only this', sibling('brief')).click();
  await says('value', '10 h left');
  await says('search', '10 h');

  await db.put('mixed', 'permanent');
  await button('keep only this', sibling('permanent')).click();
  await sibling('brief').waitFor({ state: 'detached' });
  assert.equal((await db.get('mixed')).expiresAtMs, undefined);
});

data('the list learns that a TTL was renewed, as that of a lease is', async () => {
  const renew = (ttlMs) => db.set('strong:renewed', 'x', { ttlMs });
  await renew(8000);
  await visit('open', { find: 'strong:renewed' });
  const isListed = async () => {
    await renew(8000);
    return /renewed\s+string/.test(await panel('search').innerText());
  };
  await eventually('it is listed', isListed, { everyMs: 200 });
  await renew(72_000_000);
  await says('search', '20 h');
});

data('an open key or row links to its owners, in any database', async () => {
  await db.put({ database: 5, name: Uint8Array.of(0x3f, 0xff) }, 'in five');
  await db.put(['linked', ''], 'in a row');
  const places = { 'in five': { db: 5, key: '?\\xff' }, 'in a row': { group: 'linked', sort: '' } };
  for (const [value, place] of Object.entries(places)) {
    await visit('open', place);
    await panel('value').getByRole('link', { name: 'owners' }).click();
    await page.locator('[data-replica=open]', { hasText: value }).waitFor();
  }
});

data('an expire of a plain key is not listed as failed', async () => {
  await db.put('renewal', 'x');
  await page.goto(`${nodes.open.inspectorUrl}#requests`);
  await page.mouse.move(0, 0);
  const rows = panel('requests').locator('tr', { hasText: /pexpire.*renewal/ });
  const isListed = async () => {
    assert.ok(await db.expire('renewal', 60_000));
    return (await rows.filter({ hasText: /done|error/ }).count()) > 0;
  };
  await eventually('it is listed', isListed, { everyMs: 300 });
  assert.equal(await rows.filter({ hasText: /failed|error|noplain/ }).count(), 0);
});

data('an increment is one request, whose trace has its write', async () => {
  await page.goto(`${nodes.open.inspectorUrl}#requests`);
  const rows = panel('requests').locator('tr', { hasText: 'passed on' });
  // The list stands still under the pointer.
  await page.mouse.move(0, 0);
  await eventually('operations are recorded', async () => {
    await db.increment('passed on');
    return (await rows.count()) > 0;
  });
  await rows.filter({ hasText: 'incrby' }).filter({ hasText: 'done' }).first().click();
  await page.getByText('operation coordinator').first().waitFor();
  await page.mouse.move(0, 0);
  await page.getByLabel('filter requests').fill('passed on');
  await says('story', 'put coordinator');
  assert.equal(await rows.filter({ hasText: /get|put/ }).count(), 0);
});

data('a strong key shows its version, and refuses an edit that was overtaken', async () => {
  await db.put('strong:k', 'first');
  await visit('open', { key: 'strong:k' });
  await says('value', 'strong, version 1');
  await button('edit').click();
  await db.put('strong:k', 'second');
  await says('value', 'A strong key rejects such a write');
  await button('save').click();
  await says('value', 'has changed since it was read');
  await button('cancel').click();
  await button('edit').click();
  await page.getByLabel('new value').fill('third');
  await button('save').click();
  await says('value', 'strong, version 3');
  assert.deepEqual(await stored('strong:k'), ['third']);
});

data('a strong put leads to its round, with both phases and their ballot', async () => {
  await page.goto(`${nodes.closed.inspectorUrl}#requests`);
  const traceparent = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
  const phases = /prepare · ballot \d+.*promised.*accept · ballot \d+.*accepted/s;
  const openRoundOf = async (key) => {
    const timeout = 3000;
    await page.locator(`tr:has-text("put${key}")`).click({ timeout });
    await panel('story').filter({ hasText: phases }).waitFor({ timeout });
  };
  // The page may not be connected to all nodes yet. Each try has a new key, since a second put of
  // one key needs no prepare.
  for (let each = 0; ; each++) {
    await page.mouse.move(0, 0);
    await db.put(`strong:${each}`, 'its secret', { traceparent });
    try {
      await openRoundOf(`strong:${each}`);
      break;
    } catch (error) {
      if (each === 9) throw error;
    }
  }
  await page.locator('.step:has-text("reply")').first().click();
  await page.getByLabel('step back').click();
  await says('story', 'votes 2 of majority = 2');
  assert.ok(!frames.join().includes('its secret'));
  const isCutOff = () => page.locator('.chart').evaluate((it) => it.scrollWidth > it.clientWidth);
  assert.equal(await isCutOff(), false);
  await button('150%', panel('story')).click();
  const isZoomed = () => page.locator('.chart svg').evaluate((it) => it.getScreenCTM().a > 1.4);
  await eventually('the chart is zoomed', isZoomed);
});

data("with a tokens file, keys show only while the page has an admin's token", async () => {
  const tokensFile = join(directory, 'tokens.json');
  const tokens = [{ name: 'ops', hash: tokenHash(nodeDigest, 'größe 1'), roles: ['admin'] }];
  writeFileSync(tokensFile, JSON.stringify({ tokens }));
  nodes.guarded = await startNode({
    partitions: 16,
    admin: '127.0.0.1:0',
    security: { tokensFile },
  });
  await nodes.guarded.client().put('session:hush', 'x');
  const signIn = async (token) => {
    await page.getByLabel("an admin's token").fill(token);
    await page.keyboard.press('Enter');
  };
  await visit('guarded');
  await page.getByText("Keys and values need an admin's token").waitFor();
  await signIn('wrong');
  await page.getByText('That token is unknown here').waitFor();
  assert.doesNotMatch(frames.join(), /hush/);
  await signIn('größe 1');
  await says('search', 'session:hush');
  writeFileSync(tokensFile, JSON.stringify({ tokens: [] }));
  nodes.guarded.reload();
  await page.getByText('That token is unknown here').waitFor();
  assert.doesNotMatch(await page.content(), /hush/);
});

data('a key that may be text or CBOR shows both, and is written only as chosen', async () => {
  const cities = db.setOf('cities', { codec: cbor() });
  await cities.add('Leeds', -20);
  await visit('open', { key: 'cities' });
  const cells = () => panel('value').locator('td.key').allTextContents();
  await becomes(cells, ['3as CBOR: -20', 'eLeedsas CBOR: "Leeds"']);
  await enter('member', '7');
  assert.equal(await box('member').inputValue(), '7');
  assert.ok(await button('add').isDisabled());
  await storedAs('CBOR');
  await button('add').click();
  await becomes(cells, ['7', '-20', '"Leeds"']);
  assert.ok(await cities.has(7));
  await enter('whole name to look up', '"Leeds"');
  await becomes(cells, ['"Leeds"']);

  const typed = db.as(cbor());
  await typed.set('city', 'Leeds');
  await visit('open', { key: 'city' });
  await sibling('As CBOR: "Leeds"').waitFor();
  assert.equal(await button('edit').count(), 0);
  await storedAs('CBOR');
  await button('edit').click();
  assert.equal(await box('new value').inputValue(), '"Leeds"');
  await box('new value').fill('"York"');
  await button('save').click();
  await editorGone();
  assert.equal(cbor().decode((await db.get('city')).bytes()), 'York');
});

data('a new entry among CBOR objects is stored as CBOR', async () => {
  const orders = db.mapOf('orders', { codec: cbor() });
  await orders.set('first', { n: 1 });
  await visit('open', { key: 'orders' });
  await box('field').fill('second');
  await enter('value', '{"n":2}');
  await becomes(() => orders.get('second'), { n: 2 });
});

data('a refused entry is listed, and leaves the form to the next one', async () => {
  await db.operate('podium', [['zadd', 1, 'first']]);
  await visit('open', { key: 'podium' });
  const type = async (member, score) => {
    await page.keyboard.type(member);
    await page.keyboard.press('Tab');
    await page.keyboard.type(`${score}\n`);
  };
  await box('member').focus();
  await type('second', 'many');
  await says('value', 'second = many');
  await type('third', 3);
  await entry('third').waitFor();
  await says('value', 'second = many');
  await button('dismiss').click();
});

data('CBOR that is too large to decode is not taken for text', async () => {
  await db.mapOf('albums', { codec: cbor() }).set('long', { text: 'x'.repeat(40_000) });
  await visit('open', { key: 'albums' });
  await says('value', 'Choose how your program stores this key');
});

data.run();
