/** WebSockets on a free port of this machine, with a node's own limits where a test names none. */
import { openWsLinks } from '../../src/adapters/ws-links.ts';
import type { WsLimits, WsLinks, WsLinksOptions } from '../../src/adapters/ws-links.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';

type Options = Partial<Omit<WsLinksOptions, 'limits'>> & { readonly limits?: Partial<WsLimits> };

export const onLoopback = ({ limits, ...options }: Options = {}): Promise<WsLinks> =>
  openWsLinks({
    ...{ host: '127.0.0.1', port: 0, ...options },
    limits: { ...DEFAULT_CONFIG.links, ...limits },
  });
