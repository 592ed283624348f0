/** CONFIGURATION.md, made of the table of settings. */
import { SETTINGS, readable } from './settings.ts';

export const settingsDocument = (): string => `${INTRODUCTION}\n\n${table()}`;

const table = (): string => {
  const rows = SETTINGS.map((setting) => {
    const { name, kind, value, about, change } = setting;
    const bounded = kind === 'count' || kind === 'ms' || kind === 'bytes';
    const shown =
      value === undefined ? '' : bounded ? readable(kind, value as number) : String(value);
    const range = bounded
      ? `${readable(kind, setting.min)} – ${readable(kind, setting.max)}`
      : kind === 'choice'
        ? setting.choices.join(', ')
        : kind;
    return `| \`${name}\` | ${shown} | ${range} | ${change === 'live' ? 'yes' : ''} | ${about} |`;
  });
  return [
    '| setting | default | range | live | description |',
    '|---|---|---|---|---|',
    ...rows,
    '',
  ].join('\n');
};

const INTRODUCTION = `# Settings

A setting can come from four places. The first that sets it wins:

1. a flag of \`coterie start\`: \`--replica-hints-max 5000\`
2. the environment: \`COTERIE_REPLICA_HINTS_MAX=5000\`
3. the JSON file of \`--config\` or \`COTERIE_CONFIG\`: \`{"replica": {"hintsMax": 5000}}\`
4. the default below

## Values

Values are written the same way everywhere, also in \`config set\`, \`startNode\` and the flags of other commands:

| kind | examples | note |
|---|---|---|
| duration | \`250ms\`, \`30m\`, \`1h 30min\`, \`2 days\` | a bare number is in the unit of the name; \`1M\` is refused as ambiguous |
| size | \`64mb\`, \`1.5 GiB\`, \`512Mi\` | \`MB\` is 1,000,000 bytes and \`MiB\` 1,048,576; \`64M\` is refused as ambiguous |
| address | \`db1:7400\`, \`wss://db1:7400\`, \`7400\` | the default scheme is \`ws:\`, or \`wss:\` in the settings of a node with \`tls.cert\`; a port alone means loopback |
| origin | \`https://shop.example\`, \`shop.example\` | the default scheme is \`https:\`, and on loopback also \`http:\`; \`*\` is not allowed |
| list | \`a,b\`, \`a b\`, or an array | only commas separate \`defaults\` |
| choice, flag | \`INFO\`; \`true\`, \`yes\`, \`on\`, \`1\` | upper or lower case |
| path | \`~/data\`, \`data\` | relative to the home or the working directory; a path that exists as written (\`./~/data\`) stays in use |

A key prefix is never a pattern: the node logs \`node.ambiguous-setting\` for a \`*\` in \`defaults\` or in a stored role.

An unknown name, an invalid value or a conflict between settings ends the command with exit code 2 and names
the setting. \`coterie config --effective\` shows each value and where it comes from; add \`--json\` for scripts.

## Changing a running node

Settings marked *live* can change without a restart: \`coterie config set lingerMs 500ms --every-node\`. The change
lasts until the process ends, and \`coterie config running\` shows it.

\`coterie config set logLevel.handoff debug\` sets the log level of one actor
(\`membership\`, \`failureDetector\`, \`writeBuffer\`, \`handoff\`, \`antiEntropy\`, \`exchange\`, \`streams\`, \`transfer\`,
\`scrub\`, \`reap\`, \`expiry\`, \`admission\`, \`node\`) or of the events that begin with a word (\`peer\`, \`request\`, \`hint\`). The value \`inherited\` undoes that.

## In a program

Pass the limits (the rows from \`replica.\` on) as \`startNode({ config: { replica: { hintsMax: 5000 } } })\`.
The rows above them are options of \`startNode\` itself, some under another name: \`dataDir\`, \`seeds\`, \`clusterName\`,
\`faults: 'allowed'\`, \`stopping: 'hand-over'\` (\`drain\`), and in \`security\` the files \`tlsCert\`, \`tlsKey\`, \`tlsCa\`,
\`secretFile\` and \`tokensFile\`.

## All settings

This file is generated: \`coterie config --markdown > src/docs/settings.md\`.`;
