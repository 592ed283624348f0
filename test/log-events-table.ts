/** The table of log events in metrics.md, made from `LOG_EVENTS`. */
import { LOG_EVENTS } from '../src/ports/log-events.ts';

const TABLE = /(?<=^\| Event \| Message \| Details \|\n\|---\|---\|---\|\n)(?:\|.*\n)*/m;

/** `page` with a row for each event. The details are written in the page, and stay. */
export const withLogEvents = (page) =>
  page.replace(TABLE, (rows) => {
    const found = rows.matchAll(/^\| `(.*?)` \| .*? \| (.*) \|$/gm);
    const details = new Map([...found].map(([, event, text]) => [event, text]));
    return Object.entries(LOG_EVENTS)
      .map(([event, message]) => `| \`${event}\` | ${message} | ${details.get(event) ?? ''} |\n`)
      .toSorted()
      .join('');
  });
