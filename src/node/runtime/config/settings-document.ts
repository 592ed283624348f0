/** Prints src/docs/settings.md from the table of settings. */
import { SETTINGS, isLimitSetting, readable } from './settings.ts';
import type { Setting } from './settings.ts';

/** The settings that most clusters set. */
const COMMON: ReadonlySet<string> = new Set([
  'id',
  'data',
  'listen',
  'admin',
  'redis',
  'memory',
  'bootstrap',
  'seed',
  'strong',
  'cluster',
  'tls.cert',
  'tls.key',
  'secretFile',
  'tokensFile',
]);

/** The limits that no page of the manual needs. */
const INTERNAL: ReadonlySet<string> = new Set(
  `replica.bufferedObjectsMax links.fragmentsMax links.pingsPerSecondMax links.handshakeTimeoutMs
   links.closeTimeoutMs turnStepsMax throttle.waitingMin throttle.lateMs lingerMs groupCommitMs
   hintScanIntervalMs hintDeliveryTimeoutMs hintBatchMax hintBatchBytesMax readRepairsPerSecondMax
   siteExchangeIntervalMs exchangeAnswerTimeoutMs exchangeRepairTimeoutMs lookAgainMs looksMax
   reap.intervalMs reap.fenceDelayMs reap.batchMax reap.candidatesMax reap.expiredBytesMin
   reap.pruneAtLeast repairPaceMs streams.pageBytes streams.windowPages admission.slicesStep
   admission.restMaxMs admissionTickMs gossipIntervalMs detectorTickMs neighbours idlePingIntervalMs
   linkIdleMs suspicion.unansweredMs suspicion.suspectAfterMs suspicion.slowFactor
   suspicion.slowAtLeastMs redialMinMs redialMaxMs restartBackoffMs restartsMax scrubPaceMs
   exchangeIntervalMs patienceMs`.split(/\s+/),
);

const nameOf = ({ name, change }: Setting): string =>
  `\`${name}\`${change === 'live' ? ' (live)' : ''}`;

const defaultOf = ({ kind, value }: Setting): string => {
  if (value === undefined) return '';
  const bounded = kind === 'count' || kind === 'ms' || kind === 'bytes';
  return bounded ? readable(kind, value as number) : String(value);
};

const itemOf = (setting: Setting): string =>
  `- ${nameOf(setting)}, ${defaultOf(setting)}: ${setting.about}`;

const rowOf = (setting: Setting): string => {
  const { kind, about } = setting;
  const bounded = kind === 'count' || kind === 'ms' || kind === 'bytes';
  const range = bounded
    ? `${readable(kind, setting.min)} – ${readable(kind, setting.max)}`
    : kind === 'choice'
      ? setting.choices.join(', ')
      : kind;

  return `| ${nameOf(setting)} | ${defaultOf(setting)} | ${range} | ${about} |`;
};

const tableOf = (settings: readonly Setting[]): string =>
  [
    '| Setting | Default | Values | Description |',
    '|---|---|---|---|',
    ...settings.map(rowOf),
  ].join('\n');

export const settingsDocument = (): string => {
  const common = SETTINGS.filter(({ name }) => COMMON.has(name));
  const others = SETTINGS.filter(({ name }) => !COMMON.has(name) && !INTERNAL.has(name));
  const internal = SETTINGS.filter(({ name }) => INTERNAL.has(name));
  return `# Settings

A node reads its settings from these sources, in order of precedence:

1. a flag of \`coterie start\`: \`--tls-cert cert.pem\`
2. an environment variable: \`COTERIE_TLS_CERT=cert.pem\`
3. the JSON file named by \`--config\` or \`COTERIE_CONFIG\`: \`{"tls": {"cert": "cert.pem"}}\`

\`coterie config --effective\` shows each value and where it comes from. A node refuses to start with an unknown or invalid setting. \`coterie config --markdown\` prints this page.

## Common settings

Most clusters need only these. [Deployment](guides/deployment.md#write-the-settings) has an example.

${tableOf(common)}

## Values

Values are written the same way in settings, \`startNode\` and all commands:

| Kind | Examples | Note |
|---|---|---|
| duration | \`250ms\`, \`30m\`, \`1h 30min\`, \`2 days\` | a bare number uses the unit in the setting's name; \`1M\` is rejected as ambiguous |
| size | \`64mb\`, \`1.5 GiB\`, \`512Mi\` | \`MB\` is 1,000,000 bytes and \`MiB\` 1,048,576; \`64M\` is rejected as ambiguous |
| address | \`db1:7400\`, \`wss://db1:7400\`, \`7400\` | the default scheme is \`ws:\`, or \`wss:\` in the settings of a node with \`tls.cert\`; a port alone means loopback |
| origin | \`https://shop.example\`, \`shop.example\` | the default scheme is \`https:\`, and on loopback also \`http:\`; \`*\` is not allowed |
| list | \`a,b\`, \`a b\`, or an array | only commas separate \`defaults\` |
| choice, flag | \`INFO\`; \`true\`, \`yes\`, \`on\`, \`1\` | case-insensitive |
| path | \`~/data\`, \`data\` | relative to the home or the working directory; a path that exists as written (\`./~/data\`) is used literally |

A key prefix is never a pattern: the node logs \`node.ambiguous-setting\` for a \`*\` in \`defaults\` or in a stored role.

## Environment files

Write bare values in an environment file, such as \`COTERIE_STRONG=lock:\`, because \`docker --env-file\` keeps quotes and comments in the value. A node refuses a path or key prefix from the environment that has quotes around it, a \`# comment\`, a CR, or a space at either end of a path. If you mean such a value, pass it as a flag.

If the data directory already holds data, the node only logs \`node.ambiguous-setting\`, and uses the value as written. Before you correct \`COTERIE_DATA\`, stop the node and move its directory, or it starts empty. \`coterie config --effective\` makes the same checks.

## Changing a running node

Settings marked *live* can change without a restart: \`coterie config set logLevel debug --every-node\`. The change lasts until the node restarts, and \`coterie config running\` shows it.

## In a program

Pass limits as \`startNode({ config: { replica: { hintsMax: 5000 } } })\`. The other settings are [options of \`startNode\`](guides/embedding.md#startnode) itself, and some have a different name there.

## Other settings

${tableOf(others.filter((setting) => !isLimitSetting(setting)))}

## Limits

Keep the defaults of these limits and intervals unless an error or a measurement points to one. The [glossary](concepts.md#glossary) explains their terms. Setting \`memory\` [changes some of the defaults](operations.md#memory).

${tableOf(others.filter(isLimitSetting))}

## Internal limits

These limits rarely need tuning. Each name is followed by its default. If a value is out of range, the error shows the allowed range.

${internal.map(itemOf).join('\n')}
`;
};
