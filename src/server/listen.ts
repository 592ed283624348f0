/** Listen addresses, as written in options and flags, and the names that belong to them. */
import { isWildcard } from '../adapters/strangers.ts';
import { parseListenAddress } from '../core/input/addresses.ts';
import type { HostAndPort } from '../core/input/addresses.ts';
import type { NodeOptions } from './node-options.ts';

export { isLoopback } from '../core/input/addresses.ts';

/** `host:port`, `[v6]:port` or `:port`. Throws RangeError. */
export const parseListen = (text: string, name = 'listen'): HostAndPort => {
  const found = parseListenAddress(text);
  if (found !== undefined) return found;
  throw new RangeError(`${name}: expected host:port with a port up to 65535, found ${text}`);
};

/**
 * The names a listener on `host` answers to besides that one: those given, and the one that others
 * are told to dial. Without given names it answers to any on all addresses.
 */
export const hostsOf = (
  host: string,
  { hosts, advertise }: Pick<NodeOptions, 'hosts' | 'advertise'>,
): { readonly hosts?: readonly string[] } => {
  if (hosts === undefined && isWildcard(host)) return {};
  const advertised =
    advertise === undefined ? [] : [new URL(advertise).hostname.replace(/^\[|\]$/g, '')];
  return { hosts: [...(hosts ?? []), ...advertised] };
};
