/**
 * What the inspector's Log saves as OTLP and for Perfetto, read by parsers that are not ours.
 *
 * OTLP: protobuf's strict JSON parser, with the schema of OpenTelemetry's `opentelemetry-proto`.
 * Perfetto: the trace engine of Chromium's DevTools, which reads the same trace event format. It is
 * not Perfetto's own parser, which neither Debian nor conda-forge has.
 *
 * Needs Debian's chromium, and in TEST_OTLP_PYTHON a Python with conda-forge's opentelemetry-proto.
 */
import * as assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { launchProfile } from '../../bench/support/chromium.ts';
import type { InspectionRecord } from '../../src/inspector/data/records.ts';
import { eventually } from '../eventually.ts';
import { startLocalCluster } from '../live/by-hand.ts';
import { connect } from '../nodes.ts';
import { respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';

const exported = suite('exported traces');

const NODES = ['n1', 'n2', 'n3', 'n4'];
const [TRACE, CALLER] = ['4bf92f3577b34da6a3ce929d0e0e4736', '00f067aa0ba902b7'];
const ODD_KEY = 'odd "é😀"\n\\\0';
const ODD_KEY_SHOWN = String.raw`odd \"é😀\"\n\\\u0000`;
const [OK, ERROR] = ['STATUS_CODE_OK', 'STATUS_CODE_ERROR'];

/** What `makeRequests` asks of n1, in order: the command, its key as it is shown, and its outcome. */
const REQUESTS = [
  ['put', 'cart', 'applied'],
  ['get', 'cart', 'value'],
  ['put', 'cart', 'CONDITION_NOT_MET'],
  ['put', 'cart', 'BAD_QUORUM'],
  ['set', 'traced', 'operated'],
  ['incrby', 'visits', 'operated'],
  ['get-many', 'cart', 'done'],
  ['put', 'strong:name', 'applied'],
  ['put', ODD_KEY_SHOWN, 'applied'],
  ['incr', 'hits', 'done'],
  ['lpush', 'hits', 'WRONGTYPE'],
];

const makeRequests = async ({ url, redis: redisUrl }): Promise<void> => {
  await using db = connect(url, { addresses: 'given' });
  await db.put('cart', 'milk', { w: 3 });
  await db.get('cart');
  await assert.rejects(db.put('cart', 'tea', { ifAbsent: true }));
  await assert.rejects(db.put('cart', 'tea', { w: 9 }));
  await db.set('traced', 'x', { traceparent: `00-${TRACE}-${CALLER}-01` });
  await db.increment('visits');
  await db.getAll(['cart', 'nothing']);
  await db.put('strong:name', 'ada');
  await db.put(ODD_KEY, 'x');
  using redis = respClient(redisUrl);
  await redis.call('INCR hits');
  await redis.call('LPUSH hits x');
};

/** Returns the text of the file that a button of the Log saves. */
const saved = async (page: Page, name: string): Promise<string> => {
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name, exact: true }).click(),
  ]);
  return readFileSync(await download.path(), 'utf8');
};

/** Whether the page has the last answer, and each node's records up to that time. */
const isComplete = (records: readonly InspectionRecord[]): boolean => {
  const last = records.find(({ type, what }) => type === 'answered' && what === 'WRONGTYPE');
  const hasPassed = (id: string) =>
    records.some(({ node, atMs }) => node === id && atMs > last.atMs);
  return last !== undefined && NODES.every(hasPassed);
};

/** OTLP departs from protobuf's JSON in two ways: ids are hex, not base64, and enums must be numbers. */
const PARSE_OTLP = `
import base64, json, sys
from google.protobuf.json_format import MessageToDict, ParseDict
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

def from_otlp(fields):
    for name, value in fields.items():
        assert '_' not in name, f'{name} is not in lowerCamelCase'
        if name in ('traceId', 'spanId', 'parentSpanId'):
            fields[name] = base64.b64encode(bytes.fromhex(value)).decode()
        if name in ('kind', 'code'):
            assert isinstance(value, int), f'{name} is {value!r}, not a number'
    return fields

request = ParseDict(json.load(sys.stdin.buffer, object_hook=from_otlp), ExportTraceServiceRequest())
json.dump(MessageToDict(request), sys.stdout)
`;

const hexOf = (base64 = ''): string => Buffer.from(base64, 'base64').toString('hex');
const valuesOf = (attributes) =>
  Object.fromEntries(attributes.map(({ key, value }) => [key, value.stringValue]));

/** The spans as the parser has understood them, oldest first. It throws at an unknown field. */
const parseOtlp = (text: string) => {
  const python = process.env['TEST_OTLP_PYTHON'];
  assert.ok(python, 'TEST_OTLP_PYTHON must name a Python that has opentelemetry-proto');
  const { error, status, stdout, stderr } = spawnSync(python, ['-B', '-c', PARSE_OTLP], {
    input: text,
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
  assert.equal(status, 0, stderr || error);
  return JSON.parse(stdout)
    .resourceSpans.flatMap(({ resource, scopeSpans }) =>
      scopeSpans[0].spans.map((span) => ({
        ...span,
        node: valuesOf(resource.attributes)['service.instance.id'],
        traceId: hexOf(span.traceId),
        spanId: hexOf(span.spanId),
        parentSpanId: hexOf(span.parentSpanId),
        attributes: valuesOf(span.attributes),
        startMs: Number(span.startTimeUnixNano) / 1e6,
        endMs: Number(span.endTimeUnixNano) / 1e6,
      })),
    )
    .sort((a, b) => a.startMs - b.startMs);
};

const TRACE_ENGINE = 'devtools://devtools/bundled/models/trace/trace.js';

/** Runs in DevTools' origin. Returns the events that the engine has placed on a thread. */
const parseTraceEvents = async ([engine, text]) => {
  const { Handlers, TraceModel } = await import(engine);
  const model = TraceModel.Model.createWithAllHandlers();
  await model.parse(JSON.parse(text).traceEvents);
  const { data } = model.parsedTrace();
  return Handlers.Threads.threadsInTrace(data).flatMap(
    ({ pid, name: actor, entries, entryToNode }) =>
      entries.map((entry) => ({
        ...entry,
        node: data.Meta.processNames.get(pid)?.args.name,
        actor,
        isInTree: entryToNode.has(entry),
      })),
  );
};

/** Runs the requests, and returns the page's records, both exports, and DevTools' reading of one. */
const record = async () => {
  await using cluster = await startLocalCluster(['--nodes', '4', '--strong', 'strong:']);
  using profile = mkdtempDisposableSync(join(tmpdir(), 'coterie-trace-exports-'));
  // The headless shell has no DevTools.
  await using browser = await launchProfile(profile.path);
  const page = await browser.newPage();
  await page.goto(cluster.nodes[0].inspector);
  for (const id of NODES) await page.waitForSelector(`[data-chip=${id}]:not(.silent)`);
  await page.getByLabel('which requests are recorded').selectOption('1');
  await page.click('[data-view-button=log]');
  const recordsNow = async (): Promise<InspectionRecord[]> =>
    JSON.parse(await saved(page, 'JSON')).records.sort((a, b) => a.atMs - b.atMs || a.seq - b.seq);

  await using probe = connect(cluster.nodes[0].url, { addresses: 'given' });
  // The probes also wait until strong keys are ready, so that no later request is sent twice.
  await eventually(
    'n1 records every request',
    async () => {
      await probe.put('strong:probe', 'x');
      // A slow request that was not recorded is replayed, and then its records count from 0.
      const asked = (await recordsNow()).filter(({ type, seq }) => type === 'asked' && seq > 0);
      return asked.length >= 3;
    },
    { everyMs: 100 },
  );
  await makeRequests(cluster.nodes[0]);
  await eventually('the page has all records', async () => isComplete(await recordsNow()), {
    everyMs: 250,
  });
  const records = await recordsNow();
  const [otlp, perfetto] = [await saved(page, 'OTLP'), await saved(page, 'Perfetto')];
  await page.goto(TRACE_ENGINE);
  const placed = await page.evaluate(parseTraceEvents, [TRACE_ENGINE, perfetto]);
  return { records, otlp, perfetto, placed };
};

let run: Awaited<ReturnType<typeof record>>;
exported.before(async () => {
  run = await record();
});

const isProbe = (key = ''): boolean => key.includes('probe');
const recordsOf = (type: string) => {
  const probes = run.records.filter(({ facts }) => isProbe(facts?.key)).map(({ cause }) => cause);
  return run.records.filter((it) => it.type === type && !probes.includes(it.cause));
};
const requestsIn = (spans) =>
  spans.filter(
    ({ name, attributes }) => name.startsWith('request ') && !isProbe(attributes['coterie.key']),
  );

/** Both formats round to microseconds. */
const assertNear = (actualMs: number, expectedMs: number): void =>
  assert.ok(Math.abs(actualMs - expectedMs) < 0.003, `${actualMs} ms is not ${expectedMs} ms`);

exported('OTLP: the schema accepts every span, and ids and times are valid', () => {
  const spans = parseOtlp(run.otlp);
  const written = JSON.parse(run.otlp).resourceSpans.flatMap((it) => it.scopeSpans[0].spans);
  assert.equal(new Set(spans.map(({ spanId }) => spanId)).size, written.length);
  assert.deepEqual(new Set(spans.map(({ node }) => node)), new Set(NODES));
  for (const { name, kind, traceId, spanId, startMs, endMs } of spans) {
    assert.match(`${traceId} ${spanId}`, /^(?!0+ )[\da-f]{32} (?!0+$)[\da-f]{16}$/);
    assert.match(kind, /^SPAN_KIND_(?:SERVER|INTERNAL)$/);
    assert.ok(startMs <= endMs, `${name} ends before it starts`);
  }
});

exported('OTLP: each request is the root of a trace, with its key, times and status', () => {
  const requests = requestsIn(parseOtlp(run.otlp));
  assert.deepEqual(
    requests.map(({ node, name, attributes, status, parentSpanId }) => [
      `${node} ${name}`,
      attributes['coterie.key'],
      attributes['coterie.outcome'],
      status.code,
      parentSpanId,
    ]),
    REQUESTS.map(([command, key, outcome]) => [
      `n1 request ${command}`,
      key,
      outcome,
      outcome === outcome.toUpperCase() ? ERROR : OK,
      key === 'traced' ? CALLER : '',
    ]),
  );
  assert.equal(new Set(requests.map(({ traceId }) => traceId)).size, REQUESTS.length);
  assert.equal(requests.find(({ parentSpanId }) => parentSpanId === CALLER).traceId, TRACE);
  assert.match(requests[2].status.message, /has a value already/);
  for (const [at, { startMs, endMs }] of requests.entries()) {
    assertNear(startMs, recordsOf('asked')[at].atMs);
    assertNear(endMs, recordsOf('answered')[at].atMs);
  }
});

exported('OTLP: coordinators and replicas are beneath the request that they worked for', () => {
  const spans = parseOtlp(run.otlp);
  const requests = requestsIn(spans);
  /** The names from the request down to each span of its trace. */
  const pathsIn = ({ traceId, spanId: root }): string[] => {
    const trace = spans.filter((span) => span.traceId === traceId);
    const pathTo = ({ name, spanId, parentSpanId }): string => {
      if (spanId === root) return name;
      const parent = trace.find((span) => span.spanId === parentSpanId);
      assert.ok(parent, `${name} has no parent in its trace`);
      return `${pathTo(parent)} > ${name}`;
    };
    return trace.map(pathTo);
  };
  // A node that does not own the key passes the request on, which adds a coordinator.
  const put = /^request put > (?:coterie forward > )?coterie put > replica write$/;
  const operation = /^request \w+ > (?:coterie operation > ){1,2}coterie put > replica write$/;
  const expected = [
    put,
    /^request get > coterie get > replica read$/,
    /^request put > .*coterie get > replica read$/,
    /^request put$/,
    operation,
    operation,
    /^request get-many > coterie get-many > replica copies\.ask$/,
    /^request put > (?:coterie strong-request > ){1,2}coterie consensus > replica strong\.accept$/,
    put,
    operation,
    /^request lpush > coterie operation$/,
  ];
  for (const [at, path] of expected.entries()) {
    const paths = pathsIn(requests[at]);
    assert.ok(
      paths.some((each) => path.test(each)),
      `${path} is not among:\n${paths.join('\n')}`,
    );
  }
});

exported('trace events: DevTools places every event on a named thread of a node', () => {
  const written = JSON.parse(run.perfetto).traceEvents.filter(({ ph }) => ph !== 'M');
  assert.equal(run.placed.length, written.length);
  assert.deepEqual(new Set(run.placed.map(({ node }) => node)), new Set(NODES));
  // The engine leaves a slice out of its tree if it overlaps another without nesting in it.
  const isValid = ({ actor, name, ts, dur = 0, isInTree }) =>
    actor && name && ts >= 0 && dur >= 0 && isInTree;
  assert.deepEqual(
    run.placed.filter((event) => !isValid(event)),
    [],
  );
});

/** A trace counts microseconds from its first record, so times are compared from the first request. */
const msOf = ({ ts }): number => {
  const [{ cause, atMs }] = recordsOf('asked');
  const asked = run.placed.find(({ name, args }) => name === 'asked put' && args.cause === cause);
  return atMs + (ts - asked.ts) / 1000;
};

exported('trace events: each request arrives with its key, outcome and times', () => {
  const found = recordsOf('asked').map(({ cause, atMs }, at) => {
    const own = run.placed.filter(({ actor, args }) => actor === 'client' && args?.cause === cause);
    const [asked, answered] = [own[0], own.at(-1)];
    assertNear(msOf(asked), atMs);
    assertNear(msOf(answered), recordsOf('answered')[at].atMs);
    return [asked.node, asked.name, asked.args.key, answered.name];
  });
  assert.deepEqual(
    found,
    REQUESTS.map(([command, key, outcome]) => [
      'n1',
      `asked ${command}`,
      key,
      `answered ${outcome}`,
    ]),
  );
});

exported("trace events: a coordinator's states are slices that follow each other", () => {
  const [{ cause }] = recordsOf('asked');
  const { node, actor } = run.records.find(
    (it) => it.cause === cause && it.type === 'born' && it.what === 'put',
  );
  const isOwn = (it) => it.node === node && it.actor === actor;
  const steps = run.records.filter((it) => isOwn(it) && ['state', 'ended'].includes(it.type));
  const slices = run.placed.filter((it) => isOwn(it) && it.ph === 'X');
  assert.ok(steps.length > 2);
  assert.equal(slices.length, steps.length - 1);
  for (const [at, slice] of slices.entries()) {
    assert.equal(slice.name, steps[at].what);
    assertNear(msOf(slice), steps[at].atMs);
    assertNear(msOf(slice) + slice.dur / 1000, steps[at + 1].atMs);
  }
});

exported.run();
