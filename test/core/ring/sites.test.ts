/** The fold of events that name sites (RULES E1, E6), and their form on the wire. */
import * as assert from 'node:assert/strict';
import { foldHistory } from '../../../src/core/ring/history-fold.ts';
import { creationEvent, mergeHistories, parseFounders } from '../../../src/core/ring/members.ts';
import { decodePeerFrame, encodePeerFrame } from '../../../src/wire/peer-codec.ts';
import { suite } from '../../suite.ts';

const sites = suite('sites in the history');

const founding = (list, siteN?) =>
  creationEvent({ clusterName: 'c', n: 3, partitions: 8, founders: parseFounders(list), siteN });
const TWO = founding('eu/a,eu/b,us/c,us/d', { us: 2 });

/** `changes` as `issuer` numbers them, when it knows only the creation event. */
const issued = (issuer, ...changes) =>
  changes.map((change, at) => ({
    ...change,
    lamport: 2 + at,
    issuer,
    life: '0123456789abcdef',
    sequence: 1 + at,
    issuedAtMs: 0,
  }));
const add = (site, n, nodes) => ({ type: 'add-site', site, n, nodes: parseFounders(nodes) });
const joinIn = (site, node) => ({ type: 'join', node, zone: 'default', weight: 1, site });
const fold = (...sides) => foldHistory(sides.reduce(mergeHistories, [TWO]));

/** Each site as `id:n:members`. */
const layoutOf = ({ sites: all, members, homes }) =>
  all.map(({ id, n }) => {
    const own = members.filter((member) => homes.get(member.id) === id);
    return `${id}:${n}:${own.map((member) => member.id).join('')}`;
  });

sites('founders name their sites, each with its own N', () => {
  assert.deepEqual(layoutOf(fold()), ['eu:3:ab', 'us:2:cd']);
  assert.deepEqual(founding('us/d,eu/b,us/c,eu/a', { us: 2, eu: 3 }), TWO);
  assert.deepEqual(layoutOf(foldHistory([founding('a,us/b@r1*2')])), ['default:3:a', 'us:3:b']);
  for (const wrong of ['/a', 'eu/', 'eu/us/a', 'e u/a', 'eu#2/a', 'eu/a,us/a', 'a@eu/r1']) {
    assert.throws(() => parseFounders(wrong), RangeError, wrong);
  }
});

sites('N is set in one site or in all', () => {
  const after = (change) => layoutOf(fold(issued('a', { type: 'set-n', n: 1, ...change })));
  assert.deepEqual(after({ site: 'us' }), ['eu:3:ab', 'us:1:cd']);
  assert.deepEqual(after({}), ['eu:1:ab', 'us:1:cd']);
  assert.deepEqual(after({ site: 'asia' }), ['eu:3:ab', 'us:2:cd']);
});

sites('a site that both sides of a split add is one site, with the nodes of both', () => {
  const sides = [issued('a', add('asia', 1, 'e,f')), issued('c', add('asia', 2, 'f,g'))];
  assert.deepEqual(layoutOf(fold(...sides)), ['eu:3:ab', 'us:2:cd', 'asia:1:efg']);
  assert.deepEqual(fold(...sides.toReversed()), fold(...sides));
});

sites('a node that two new sites claim is in the first, and a site without nodes is none', () => {
  const sides = [issued('a', add('asia', 1, 'e')), issued('c', add('africa', 1, 'e'))];
  assert.deepEqual(layoutOf(fold(...sides)), ['eu:3:ab', 'us:2:cd', 'asia:1:e']);
});

sites('a node that joins a site which has gone meanwhile leaves, and hands over first', () => {
  const after = fold(
    issued('a', { type: 'remove-site', site: 'us' }),
    issued('c', joinIn('us', 'e')),
  );
  assert.deepEqual(layoutOf(after), ['eu:3:ab']);
  assert.deepEqual([after.retired, after.homes.get('e')], [['c', 'd', 'e'], 'us']);
  assert.deepEqual(
    after.removed.map(({ id }) => id),
    ['c', 'd'],
  );
  assert.deepEqual(fold(issued('a', joinIn('asia', 'e'))), fold());
});

sites('the last member of a site stays, and so does the last site', () => {
  const [leave, remove] = [
    { type: 'leave', node: 'c' },
    { type: 'remove', node: 'd' },
  ];
  assert.deepEqual(layoutOf(fold(issued('a', leave), issued('c', remove))), ['eu:3:ab', 'us:2:d']);
  const eachOther = [
    issued('a', { type: 'remove-site', site: 'us' }),
    issued('c', { type: 'remove-site', site: 'eu' }),
  ];
  assert.deepEqual(layoutOf(fold(...eachOther)), ['eu:3:ab']);
});

sites('a site that is leaving can still be removed', () => {
  const leave = { type: 'leave-site', site: 'us' };
  assert.deepEqual(fold(issued('a', leave)).removed, []);
  const { retired, removed } = fold(issued('a', leave, { ...leave, type: 'remove-site' }));
  assert.deepEqual([retired.join(), removed.map(({ id }) => id).join()], ['c,d', 'c,d']);
});

sites('a name that is used again is another site, and takes no former node', () => {
  const gone = { type: 'remove-site', site: 'us' };
  const changes = [gone, add('us', 1, 'c,e'), joinIn('us', 'f'), gone, add('us', 3, 'g')];
  assert.deepEqual(layoutOf(fold(issued('a', ...changes.slice(0, 3)))), ['eu:3:ab', 'us#2:1:ef']);
  assert.deepEqual(layoutOf(fold(issued('a', ...changes))), ['eu:3:ab', 'us#3:3:g']);
});

const frameOf = (events) => Buffer.concat(encodePeerFrame([{ type: 'gossip.events', events }]));
const carried = (events) => decodePeerFrame(frameOf(events))[0].events;

sites('every event that names a site crosses the wire', () => {
  const events = [
    TWO,
    ...issued(
      'a',
      add('asia', 2, 'e@r1*2,f'),
      joinIn('us', 'g'),
      { type: 'set-n', n: 2, site: 'eu' },
      { type: 'leave-site', site: 'us' },
      { type: 'remove-site', site: 'us' },
    ),
  ];
  assert.deepEqual(carried(events), events);
  assert.throws(() => carried(issued('a', { type: 'leave-site', site: 'u/s' })), RangeError);
});

// The id of a cluster is a digest of this text.
sites('a creation event has the same text on founders and on nodes that were told of it', () => {
  for (const event of [TWO, founding('a,us/b'), founding('a,b')]) {
    assert.equal(JSON.stringify(carried([event])[0]), JSON.stringify(event));
  }
});

// Both constants were made by the release f69e112.
sites('a cluster that names no site keeps the text and the bytes of its creation event', () => {
  const text =
    '{"type":"create","lamport":1,"issuer":"a","sequence":1,"issuedAtMs":0,"clusterName":"c","n":3,"partitions":8,"placement":1,"founders":[{"id":"a","zone":"r1","weight":2},{"id":"b","zone":"default","weight":1}]}';
  const bytes =
    '000000350d0100010161000100000000000000000163030800020161027231400000000000000001620764656661756c743ff0000000000000';
  for (const event of [
    founding('a@r1*2,b'),
    founding('default/a@r1*2,default/b', { default: 3 }),
  ]) {
    assert.equal(JSON.stringify(event), text);
    assert.equal(frameOf([event]).toString('hex'), bytes);
  }
});

sites.run();
