/** The alert rules, run by Prometheus' own promtool on made-up series. */
import * as assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { suite } from '../suite.ts';

const alerts = suite('alert rules');
const RULES = resolve('src/ops/alerts.yaml');
const NODES = ['n1', 'n2', 'n3', 'n4', 'n5'];

/** Each series with its values, one a minute, in promtool's notation. */
type Series = Readonly<Record<string, string>>;

/** `fires`: the labels by which `alert` fires after two hours, or at any time before. */
const rule = (
  claim: string,
  { alert, series, fires }: { alert: string; series: Series; fires: readonly string[] },
): void => {
  alerts(claim, () => {
    const by = fires[0]?.split('=')[0] ?? 'node';
    const firing = `ALERTS{alertname="${alert}",alertstate="firing"}`;
    const test = {
      interval: '1m',
      input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
      promql_expr_test: [
        {
          expr: `group by (${by}) (max_over_time(${firing}[2h]))`,
          eval_time: '2h',
          exp_samples: fires.map((labels) => ({ labels: `{${labels}}`, value: 1 })),
        },
      ],
    };
    const dir = mkdtempSync(join(tmpdir(), 'coterie-alerts-'));
    try {
      const file = join(dir, 'test.json');
      writeFileSync(file, JSON.stringify({ rule_files: [RULES], tests: [test] }));
      const { error, status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file]);
      assert.ifError(error);
      assert.equal(status, 0, `${stdout.toString()}${stderr.toString()}`);
    } finally {
      rmSync(dir, { recursive: true });
    }
  });
};

const pairs = NODES.flatMap((node) =>
  NODES.filter((peer) => peer !== node).map((peer) => ({ node, peer })),
);
const offsets = pairs.map(({ node, peer }) => {
  const seconds = Number(peer === 'n3') * 60 - Number(node === 'n3') * 60;
  return [
    `coterie_peer_clock_offset_seconds{node="${node}",peer="${peer}"}`,
    `${seconds}x120`,
  ] as const;
});
rule('one wrong clock accuses no other', {
  alert: 'CoterieClockSkew',
  series: Object.fromEntries(offsets),
  fires: ['peer="n3"'],
});

rule('pods that have all vanished are told, though no target is down', {
  alert: 'CoterieNoNodes',
  series: { 'up{job="coterie",instance="a"}': '1x60 stale', 'up{job="other"}': '1x120' },
  fires: ['job="coterie"'],
});

rule('one pod that is replaced by another wakes nobody', {
  alert: 'CoterieNoNodes',
  series: {
    'up{job="coterie",instance="a"}': '1x60 stale',
    'up{job="coterie",instance="b"}': '_x62 1x58',
  },
  fires: [],
});

const unmet = (node: string): string =>
  `coterie_request_duration_seconds_count{op="put",outcome="QUORUM_NOT_MET",node="${node}"}`;
rule('a single request without a quorum wakes nobody, a node without one does', {
  alert: 'CoterieQuorumNotMet',
  series: { [unmet('n1')]: '7x30 8x90', [unmet('n2')]: '7x30 8+1x30 38x60' },
  fires: ['node="n2"'],
});

/** Requests that take up to 10 ms or up to a second, so many of each a minute. */
const timed = (node: string, op: string, fast: number, slow: number): Series =>
  Object.fromEntries(
    Object.entries({ '0.01': fast, '1': fast + slow, '+Inf': fast + slow }).map(([le, count]) => [
      `coterie_request_duration_seconds_bucket{node="${node}",op="${op}",le="${le}"}`,
      `0+${count}x120`,
    ]),
  );
rule('slow Redis commands are told, and fast ones do not hide slow puts', {
  alert: 'CoterieSlowPuts',
  series: {
    ...timed('n1', 'operate', 0, 10),
    ...timed('n2', 'operate', 10_000, 0),
    ...timed('n2', 'put', 0, 10),
    ...timed('n3', 'operate', 10, 0),
  },
  fires: ['node="n1"', 'node="n2"'],
});

rule('a majority that is missing for a moment wakes nobody, one that stays away does', {
  alert: 'CoterieStrongKeysUnavailable',
  series: {
    'coterie_strong_shards_unavailable{node="n1"}': '0x60 8 0x60',
    'coterie_strong_shards_unavailable{node="n2"}': '0x60 8x60',
  },
  fires: ['node="n2"'],
});

rule('votes that do not return are told, and a change of disk is not', {
  alert: 'CoterieStrongVotesMissing',
  series: {
    'coterie_strong_votes_missing{node="n1"}': '0x60 213 40 0x58',
    'coterie_strong_votes_missing{node="n2"}': '0x60 213 4x59',
  },
  fires: ['node="n2"'],
});

rule('dead keys that keep growing are told, and those of a short absence are not', {
  alert: 'CoterieDeadKeysGrow',
  series: {
    'coterie_dead_keys{node="n1"}': '0+500x120',
    'coterie_dead_keys{node="n2"}': '0+500x20 stale',
    'coterie_dead_keys{node="n3"}': '90000x120',
  },
  fires: ['node="n1"'],
});

rule('a cache that keeps refusing is told, and a burst is not', {
  alert: 'CoterieCacheRefusesWrites',
  series: {
    'coterie_cache_full_refusals_total{node="n1"}': '0x60 0+20x60',
    'coterie_cache_full_refusals_total{node="n2"}': '0x60 0+900x3 2700x56',
  },
  fires: ['node="n1"'],
});

rule('damage that only the scrubber sees is told', {
  alert: 'CoterieDamagedRows',
  series: {
    'coterie_damaged_rows_total{node="n1"}': '0x120',
    'coterie_scrub_found_total{node="n1",kind="logged"}': '0x60 3x60',
    'coterie_damaged_rows_total{node="n2"}': '0x120',
    'coterie_scrub_found_total{node="n2",kind="logged"}': '0x120',
  },
  fires: ['node="n1"'],
});

rule('a node that is down is not reported as one that differs', {
  alert: 'CoterieNotCompared',
  series: {
    'coterie_exchange_equal_age_seconds{node="n1",peer="n2"}': '0+60x120',
    'coterie_peer_up{node="n1",peer="n2"}': '0x120',
    'coterie_exchange_equal_age_seconds{node="n1",peer="n3"}': '0+60x120',
    'coterie_peer_up{node="n1",peer="n3"}': '1x120',
  },
  fires: ['peer="n3"'],
});

rule('a node that stays behind is told once, and one that catches up in minutes is not', {
  alert: 'CoterieNodeBehind',
  series: {
    'coterie_owner_behind_seconds{node="n1",owner="n3"}': '0+60x120',
    'coterie_owner_behind_seconds{node="n3",owner="n3"}': '0+60x120',
    'coterie_owner_behind_seconds{node="n2",owner="n2"}': '0x110 0+60x10',
  },
  fires: ['owner="n3"'],
});

rule('a node that keeps crashing is told, though it is never away for long', {
  alert: 'CoterieRestarts',
  series: {
    'process_start_time_seconds{job="coterie",node="n1"}': '0x60 1x9 2x9 3x9 4x30',
    'process_start_time_seconds{job="coterie",node="n2"}': '0x60 1x60',
  },
  fires: ['node="n1"'],
});

rule('a node whose disk hangs is told, though it answers', {
  alert: 'CoterieDiskStuck',
  series: {
    'coterie_hint_oldest_age_seconds{node="n1",target="n2"}': '0+60x120',
    'coterie_peer_up{node="n1",peer="n2"}': '0x120',
    'coterie_hint_oldest_age_seconds{node="n1",target="n3"}': '0+60x120',
    'coterie_peer_up{node="n1",peer="n3"}': '1x120',
  },
  fires: ['target="n3"'],
});

rule('a node that stays aside is told with its cause, and a short stay is not', {
  alert: 'CoterieNodeAside',
  series: {
    'coterie_aside{node="n1",cause="disk"}': '0x60 1x60',
    'coterie_aside{node="n2",cause="process"}': '0x30 1x3 0x86',
  },
  fires: ['cause="disk"'],
});

rule('a cut link is told, and a dead node is not taken for one', {
  alert: 'CoterieLinkDown',
  series: {
    'coterie_state{node="n2",state="serving"}': '1x120',
    'coterie_state{node="n3",state="serving"}': '1x120',
    'coterie_state{node="n4",state="serving"}': '1x60 stale',
    'coterie_peer_up{node="n1",peer="n2"}': '1x120',
    'coterie_peer_up{node="n2",peer="n3"}': '1x60 0x60',
    'coterie_peer_up{node="n2",peer="n4"}': '1x60 0x60',
  },
  fires: ['peer="n3"'],
});

const behind = (node: string, to: string): string =>
  `coterie_site_behind_seconds{node="${node}",from="eu",to="${to}"}`;
rule('a site that falls behind or never compares is told, one whose node restarts is not', {
  alert: 'CoterieSiteBehind',
  series: {
    [behind('n1', 'us')]: '10x120',
    [behind('n2', 'us')]: '10x60 70+60x59',
    [behind('n3', 'ap')]: '10x60 Inf Inf 10x57',
    [behind('n4', 'sa')]: `10x100 ${'Inf '.repeat(20).trim()}`,
  },
  fires: ['to="us"', 'to="sa"'],
});

for (const [alert, metric, labels, others] of [
  ['CoterieDamagedRows', 'coterie_scrub_found_total', ',kind="miscounted"', ['damaged_rows']],
  ['CoterieUnreadablePage', 'coterie_storage_read_errors_total', '', []],
  ['CoterieMessagesDropped', 'coterie_pubsub_copies_total', ',outcome="dropped"', []],
  ['CoterieMessagesDropped', 'coterie_redis_messages_dropped_total', '', []],
  ['CoterieThreadPoolBusy', 'coterie_thread_pool_busy_total', '', []],
  ['CoterieLogDropped', 'coterie_log_lines_dropped_total', '', []],
  ['CoterieNoRoomForConnections', 'coterie_descriptors_low_total', '', ['connections_refused']],
  ['CoterieNoRoomForConnections', 'coterie_connections_refused_total', '', ['descriptors_low']],
] as const) {
  rule(`${alert} is told when ${metric} first rises`, {
    alert,
    series: {
      [`${metric}{node="n1"${labels}}`]: '0x60 1x60',
      [`${metric}{node="n2"${labels}}`]: '0x120',
      ...Object.fromEntries(others.map((name) => [`coterie_${name}_total{node="n1"}`, '0x120'])),
    },
    fires: ['node="n1"'],
  });
}

alerts.run();
