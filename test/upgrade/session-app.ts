/** An Express application with the session store of a given build, and a skewed clock. */
import { EventEmitter, once } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { buildAt } from '../release/build.ts';

const { root, project, url, skewMs } = JSON.parse(process.argv[2]);
const { now } = Date;
Date.now = () => now() + skewMs;

const required = createRequire(join(project, 'package.json'));
const [app, session] = [required('express')(), required('express-session')];
const { connect } = await buildAt(root).load('./client');
const { coterieStore } = await buildAt(root).load('./express-session');
const store = new (coterieStore(session))(connect(url, { timeoutMs: 30_000 }));
const releases = new EventEmitter();

app.get('/release', (_, response) => response.json(releases.emit('release')));
app.use(session({ store, secret: 's', resave: false, saveUninitialized: false }));
app.get('/login', (request, response) =>
  request.session.regenerate(() => response.json((request.session.user = 'ada'))),
);
app.get('/user', (request, response) => response.json(request.session.user ?? null));
app.get('/logout', (request, response, next) =>
  request.session.destroy((error) => (error ? next(error) : response.json(null))),
);
// It sends its headers once it has loaded the session, and saves a change after `/release`.
app.get('/change', (request, response) => {
  request.session.visits = (request.session.visits ?? 0) + 1;
  releases.once('release', () => response.end());
  response.flushHeaders();
});

const server = app.listen(0, '127.0.0.1');
await once(server, 'listening');
process.send(`http://127.0.0.1:${server.address().port}`);
