/**
 * What the admin listener serves: a fixed table of paths for GET, and one of paths that become
 * sockets. Health checks, metrics and the inspector supply the rows; the listener guards them.
 */

export type PageRequest = { readonly path: string; readonly query: URLSearchParams };

export type PageReply = {
  readonly status: number;
  /** Content type. */
  readonly type: string;
  readonly body: string | Uint8Array;
  /** The same body compressed, for clients that accept gzip. */
  readonly gzipped?: Uint8Array;
  /** Where a redirect leads. */
  readonly location?: string;
};

export type AdminRoute = {
  /** A listener beyond loopback asks for a token, except where access is `open`. */
  readonly access: 'open' | 'token';
  serve(request: PageRequest): PageReply | Promise<PageReply>;
};

/** A viewer's socket, which carries text both ways. */
export type AdminSocket = {
  /** A guest was let in without a token, and must see no keys or values. */
  readonly role: 'admin' | 'guest';
  send(text: string): void;
  /** Bytes that the other side's kernel has not taken yet: check it, or memory grows without bound. */
  bufferedBytes(): number;
  close(code: number, reason: string): void;
};

export type AdminSocketEvents = {
  received(text: string): void;
  /** Exactly once, last. */
  closed(): void;
};

export type AdminRoutes = {
  /** By exact path, e.g. `/livez`. */
  readonly pages: ReadonlyMap<string, AdminRoute>;
  readonly sockets: ReadonlyMap<string, (socket: AdminSocket) => AdminSocketEvents>;
};
