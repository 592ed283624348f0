/** Routes for the files of a folder, read and compressed once. */
import { readFileSync, readdirSync } from 'node:fs';
import { basename, extname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { AdminRoute } from '../ports/admin.ts';

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
};

/** Serves each file of `dir` as `prefix/name`, and `index.html` also as `prefix`. */
export const staticRoutes = (dir: string, prefix: string): ReadonlyMap<string, AdminRoute> => {
  const routes = new Map<string, AdminRoute>();
  for (const name of filesOf(dir)) {
    const type = TYPES[extname(name)];
    if (type === undefined) continue;
    const text = readFileSync(join(dir, name), 'utf8');
    routes.set(`${prefix}/${name}`, fileRoute(type, text));
    if (name !== 'index.html') continue;
    routes.set(`${prefix}/`, fileRoute(type, text));
    // Without the slash, a browser resolves the page's relative addresses one folder higher.
    routes.set(prefix, fileRoute(type, text.replaceAll('="./', `="./${basename(prefix)}/`)));
  }
  return routes;
};

const fileRoute = (type: string, text: string): AdminRoute => {
  const body = new TextEncoder().encode(text);
  const reply = { status: 200, type, body, gzipped: gzipSync(body) };
  return { access: 'token', serve: () => reply };
};

const filesOf = (dir: string): readonly string[] => {
  try {
    return readdirSync(dir);
  } catch {
    // The page was not built: the rest of the listener works without it.
    return [];
  }
};
