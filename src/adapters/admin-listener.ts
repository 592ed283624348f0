/**
 * The admin listener: a separate port for health checks, metrics and the inspector. It answers only
 * GET, for exact paths from a fixed table, and checks host name and origin of every request. Beyond
 * loopback all routes except the open ones ask for the token: as `Authorization: Bearer`, or as the
 * cookie that a first visit with `?token=` sets. A page cannot set headers on a WebSocket, so its
 * bearer token may come in hex as the subprotocol `bearer.HEX`.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { ServerResponse, createServer } from 'node:http';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { clearInterval, setInterval } from 'node:timers';
import { WebSocket, WebSocketServer } from 'ws';
import type {
  AdminRoute,
  AdminRoutes,
  AdminSocket,
  AdminSocketEvents,
  PageReply,
  PageRequest,
} from '../ports/admin.ts';
import { asksForWebSocket, handleHttp } from './http-handlers.ts';
import { HEADER_BYTES_MAX, listening, refuseUpgrade, strangeName } from './strangers.ts';

export type AdminListenerOptions = {
  /** Called when a request or an upgrade fails; the client is told at most that it did. */
  readonly failed?: (path: string, error: unknown) => void;
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly routes: AdminRoutes;
  /** Names the listener answers to, besides loopback names and `host`. */
  readonly hosts?: readonly string[];
  /** The listener calls this with each other name that it refuses. */
  readonly refusedHost?: (name: string) => void;
  /** The listener calls this with the address of each client whose token it refuses. */
  readonly refusedToken?: (address: string) => void;
  /** The token that clients must send; absent if everybody who can connect may look. */
  readonly token?: string;
  /** How often viewers are pinged, and the tokens of idle ones checked. */
  readonly heartbeatMs?: number;
  /** Whether another token, issued by the operator, gives access to `path`. */
  readonly admits?: (token: string, path: string) => boolean;
  /** Where no `token` is asked for: the role of a viewer that `admits` does not know. Default: admin. */
  readonly anonymous?: AdminSocket['role'];
};

export type AdminListener = {
  readonly port: number;
  /** `http://host:port`. */
  address(): string;
  close(done: () => void): void;
};

const REQUEST_TIMEOUT_MS = 5000;
const CONNECTIONS_MAX = 256;
/** Viewers ask short questions. */
const FRAME_BYTES_MAX = 64 * 1024;
const HEARTBEAT_MS = 10_000;
/** Close code for a viewer whose token is no longer valid. */
const UNAUTHORIZED = 4401;

const SAFE_HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'referrer-policy': 'no-referrer',
  'cross-origin-resource-policy': 'same-origin',
  'cross-origin-opener-policy': 'same-origin',
  'cache-control': 'no-cache',
} as const;

/** Rejects with the system's error if it cannot listen there. */
export const openAdminListener = async (options: AdminListenerOptions): Promise<AdminListener> => {
  const { routes, heartbeatMs = HEARTBEAT_MS } = options;
  const http = createServer({
    maxHeaderSize: HEADER_BYTES_MAX,
    headersTimeout: REQUEST_TIMEOUT_MS,
    requestTimeout: REQUEST_TIMEOUT_MS,
    connectionsCheckingInterval: 500,
  });
  http.maxConnections = CONNECTIONS_MAX;
  const upgrader = new WebSocketServer({
    noServer: true,
    perMessageDeflate: false,
    maxPayload: FRAME_BYTES_MAX,
  });
  const open = new Set<ViewerSocket>();
  const openViewer = (request: IncomingMessage, socket: Duplex, head: Buffer): void => {
    const { path, query } = asked(request);
    const accept = routes.sockets.get(path);
    const intruder = (): Refusal | undefined => intrusion(request, query, options);
    const refusal: Refusal | undefined =
      accept === undefined
        ? { status: 404, reason: 'not found' }
        : (strangeness(request, options) ?? intruder());
    if (refusal !== undefined) return refuseUpgrade(socket, refusal.status, refusal.reason);
    upgrader.handleUpgrade(request, socket, head, (ws) => {
      const role = roleOf(request, options);
      const mayStay = (): boolean => intruder() === undefined && roleOf(request, options) === role;
      const viewer = new ViewerSocket(ws, role, mayStay);
      viewer.deliverTo(accept!(viewer), () => open.delete(viewer));
      open.add(viewer);
    });
  };
  handleHttp(http, {
    request: (request, response) => answer(request, response, options),
    upgrade: (request, socket, head) =>
      asksForWebSocket(request)
        ? openViewer(request, socket, head)
        : answer(request, plainResponse(request, socket), options),
    failed: options.failed,
  });
  const { port, place } = await listening(http, options);
  const heartbeat = setInterval(() => open.forEach((each) => each.beat()), heartbeatMs).unref();
  return {
    port,
    address: () => `http://${place}`,
    close: (done) => {
      clearInterval(heartbeat);
      for (const viewer of open) viewer.leave();
      http.close(() => done());
      http.closeAllConnections();
    },
  };
};

/**
 * For a request that also offers another protocol, as some HTTP clients always offer HTTP/2: a server
 * may pass over the offer (RFC 9110, 7.8), but Node hands it on like a WebSocket.
 */
const plainResponse = (request: IncomingMessage, socket: Duplex): ServerResponse => {
  const response = new ServerResponse(request);
  response.shouldKeepAlive = false;
  response.assignSocket(socket as Socket);
  return response.on('finish', () => socket.end(() => socket.destroy()));
};

class ViewerSocket implements AdminSocket {
  readonly role: AdminSocket['role'];
  readonly #ws: WebSocket;
  readonly #mayStay: () => boolean;
  #heard = true;

  constructor(ws: WebSocket, role: AdminSocket['role'], mayStay: () => boolean) {
    this.role = role;
    this.#ws = ws;
    this.#mayStay = mayStay;
    ws.on('error', () => undefined);
    ws.on('pong', () => (this.#heard = true));
  }

  send(text: string): void {
    if (this.#isWelcome()) this.#ws.send(text);
  }

  bufferedBytes(): number {
    return this.#ws.bufferedAmount;
  }

  close(code: number, reason: string): void {
    this.#ws.close(code, reason);
  }

  deliverTo(events: AdminSocketEvents, gone: () => void): void {
    this.#ws.on('message', (data: Buffer, isBinary: boolean) => {
      this.#heard = true;
      if (!this.#isWelcome()) return;
      if (isBinary) this.close(1003, 'text frames only');
      else events.received(data.toString('utf8'));
    });
    this.#ws.on('close', () => {
      gone();
      events.closed();
    });
  }

  /** Checked for each message in both directions: the token may have expired or been revoked. */
  #isWelcome(): boolean {
    if (this.#ws.readyState !== WebSocket.OPEN) return false;
    if (this.#mayStay()) return true;
    this.close(UNAUTHORIZED, 'unauthorized');
    return false;
  }

  /** Closes a viewer that was silent for two heartbeats, for example a sleeping laptop. */
  beat(): void {
    if (!this.#heard) return this.#ws.terminate();
    this.#heard = false;
    if (this.#isWelcome()) this.#ws.ping();
  }

  /** Sends a close frame, but does not wait for the answer. */
  leave(): void {
    this.#ws.close(1001, 'the node is stopping');
    this.#ws.terminate();
  }
}

type Refusal = {
  readonly status: number;
  readonly reason: string;
  readonly headers?: Readonly<Record<string, string>>;
};

const answer = async (
  request: IncomingMessage,
  response: ServerResponse,
  options: AdminListenerOptions,
): Promise<void> => {
  const { path, query } = asked(request);
  const route = options.routes.pages.get(path);
  const refusal = refusalOf(request, path, route, query, options);
  if (refusal !== undefined) {
    const { status, reason, headers } = refusal;
    respond(request, response, { status, type: 'text/plain', body: `${reason}\n` }, headers);
    return;
  }
  try {
    respond(request, response, await route!.serve({ path, query }));
  } catch (error) {
    options.failed?.(path!, error);
    respond(request, response, { status: 500, type: 'text/plain', body: 'internal error\n' });
  }
};

const refusalOf = (
  request: IncomingMessage,
  path: string,
  route: AdminRoute | undefined,
  query: URLSearchParams,
  options: AdminListenerOptions,
): Refusal | undefined => {
  const strange = strangeness(request, options);
  if (strange !== undefined) return strange;
  if (options.routes.sockets.has(path)) {
    return { status: 426, reason: 'expected a WebSocket', headers: UPGRADE };
  }
  if (route === undefined) return { status: 404, reason: 'not found' };
  if (request.method !== 'GET' && request.method !== 'HEAD') {
    return { status: 405, reason: 'only GET is allowed', headers: { allow: 'GET' } };
  }
  return route.access === 'open' ? undefined : intrusion(request, query, options, path);
};

const UPGRADE = { upgrade: 'websocket' } as const;

/** Refuses other host names (DNS rebinding), and scripts of other pages. */
const strangeness = (
  request: IncomingMessage,
  options: AdminListenerOptions,
): Refusal | undefined => {
  const header = request.headers.host ?? '';
  const strange = strangeName(request, options);
  if (strange !== undefined) return { status: 421, reason: strange };
  const { origin } = request.headers;
  // Only this listener's own pages may use it.
  if (origin !== undefined && origin !== `http://${header}` && origin !== `https://${header}`) {
    return { status: 403, reason: `the origin ${JSON.stringify(origin)} is not allowed` };
  }
  return undefined;
};

/** Refuses requests without the token. One with the token in its URL is redirected, with a cookie. */
const intrusion = (
  request: IncomingMessage,
  query: URLSearchParams,
  { token, admits, refusedToken }: AdminListenerOptions,
  path?: string,
): Refusal | undefined => {
  if (token === undefined) return undefined;
  const bearer = bearerOf(request);
  if (bearer !== undefined && admits?.(bearer, path ?? '') === true) return undefined;
  const name = cookieName(request);
  // Nodes behind one proxy share the name, so a browser may send several such cookies.
  const cookies = (request.headers.cookie ?? '').split('; ');
  if (same(bearer, token) || cookies.some((each) => same(each, `${name}=${token}`)))
    return undefined;
  if (path !== undefined && same(query.get('token') ?? undefined, token)) {
    // A proxy may serve this port under a path. A cookie without `Path` and a relative redirect stay there.
    const cookieText = `${name}=${token}; HttpOnly; SameSite=Strict`;
    return {
      status: 303,
      reason: 'welcome',
      headers: { location: `.${path.slice(path.lastIndexOf('/'))}`, 'set-cookie': cookieText },
    };
  }
  const { remoteAddress, remotePort } = request.socket;
  if (bearer !== undefined || query.has('token')) refusedToken?.(`${remoteAddress}:${remotePort}`);
  return {
    status: 403,
    reason:
      'expected the inspector token, which each start writes to inspector.url in the data directory',
  };
};

const bearerOf = ({ headers }: IncomingMessage): string | undefined => {
  const hex = /^bearer\.([0-9a-f]+)$/.exec(headers['sec-websocket-protocol'] ?? '')?.[1];
  if (hex !== undefined) return Buffer.from(hex, 'hex').toString();
  return /^Bearer (.+)$/.exec(headers.authorization ?? '')?.[1];
};

/** The role of a viewer that was let in. Where a token is asked for, only admins are let in. */
const roleOf = (
  request: IncomingMessage,
  { token, admits, anonymous = 'admin' }: AdminListenerOptions,
): AdminSocket['role'] => {
  if (token !== undefined) return 'admin';
  const bearer = bearerOf(request);
  return bearer !== undefined && admits?.(bearer, '') === true ? 'admin' : anonymous;
};

/** Browsers send a host's cookies to all of its ports, so each port has its own name for it. */
const cookieName = ({ headers: { host = '' } }: IncomingMessage): string =>
  `coterie-admin-${/:(\d+)$/.exec(host)?.[1] ?? ''}`;

const same = (given: string | undefined, token: string): boolean =>
  given !== undefined && timingSafeEqual(sha256(given), sha256(token));

const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest();

const respond = (
  request: IncomingMessage,
  response: ServerResponse,
  { status, type, body, gzipped, location }: PageReply,
  headers: Readonly<Record<string, string>> = {},
): void => {
  const packed = /\bgzip\b/.test(request.headers['accept-encoding'] ?? '') ? gzipped : undefined;
  const bytes = packed ?? (typeof body === 'string' ? Buffer.from(body) : body);
  const own = {
    'content-type': type,
    'content-length': bytes.length,
    ...(gzipped === undefined ? {} : { vary: 'accept-encoding' }),
    ...(packed === undefined ? {} : { 'content-encoding': 'gzip' }),
    ...(location === undefined ? {} : { location }),
  };
  response.writeHead(status, { ...SAFE_HEADERS, ...own, ...headers });
  response.end(request.method === 'HEAD' ? undefined : bytes);
};

const asked = (request: IncomingMessage): PageRequest => {
  const [path = '', query = ''] = (request.url ?? '').split('?', 2);
  return { path, query: new URLSearchParams(query) };
};
