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
    '| setting | default | range | live | what for |',
    '|---|---|---|---|---|',
    ...rows,
    '',
  ].join('\n');
};

const INTRODUCTION = `# Settings

Each setting has one name and four places, the first one that has it wins:

1. a flag of \`coterie start\`: \`--replica-hints-max 5000\`
2. the environment: \`COTERIE_REPLICA_HINTS_MAX=5000\`
3. the JSON file of \`--config\` or \`COTERIE_CONFIG\`: \`{"replica": {"hintsMax": 5000}}\`
4. the default below

Values are read alike in all four, in \`config set\`, in \`startNode\` and in the flags of other commands:

| kind | examples | note |
|---|---|---|
| duration | \`250ms\`, \`30m\`, \`1h 30min\`, \`2 days\` | a bare number is in the unit of the name; \`1M\` is refused (minutes or months?) |
| size | \`64mb\`, \`1.5 GiB\`, \`512Mi\` | \`MB\` is 1,000,000 bytes and \`MiB\` 1,048,576; \`64M\` is refused (which?) |
| address | \`db1:7400\`, \`wss://db1:7400\`, \`7400\` | without a scheme \`ws:\`, but \`wss:\` in the settings of a node with \`tls.cert\`; a port alone is on loopback |
| origin | \`https://shop.example\`, \`shop.example\` | without a scheme \`https:\`, and on loopback \`http:\` too; no \`*\` |
| list | \`a,b\`, \`a b\`, or an array | only commas separate \`defaults\` |
| choice, flag | \`INFO\`; \`true\`, \`yes\`, \`on\`, \`1\` | in any case |
| path | \`~/data\`, \`data\` | from the home or the working directory; a path that exists as written (\`./~/data\`) stays in use |

A key prefix is never a pattern: the node logs \`node.ambiguous-setting\` for a \`*\` in \`defaults\` or in a stored role.

An unknown
name, a value that cannot be read or is out of bounds, and a combination that cannot be end the
command with exit code 2 and the name of what is wrong. \`coterie config --effective\` shows what would
hold and where each value comes from; \`--json\` for programs.

What is *live* may change while a node runs: \`coterie config set lingerMs 500ms --every-node\`; it holds until
the process ends, and \`coterie config running\` shows it. \`logLevel.handoff debug\` sets the level of one actor
(\`membership\`, \`failureDetector\`, \`writeBuffer\`, \`handoff\`, \`antiEntropy\`, \`exchange\`, \`transfer\`,
\`scrub\`, \`reap\`, \`admission\`, \`node\`) or of the events that begin with a word (\`peer\`, \`request\`, \`hint\`), \`inherited\` takes it back.

In a program the limits (from \`replica.\` on) go to \`startNode({ config: { replica: { hintsMax: 5000 } } })\`;
what stands above them are options of \`startNode\` itself, some by another name: \`dataDir\`, \`seeds\`, \`clusterName\`,
\`faults: 'allowed'\`, \`stopping: 'hand-over'\` (\`drain\`), and in \`security\` the files \`tlsCert\`, \`tlsKey\`, \`tlsCa\`,
\`secretFile\` and \`tokensFile\`.

\`coterie config --markdown > src/node/CONFIGURATION.md\` writes this file; a test holds it true.`;
