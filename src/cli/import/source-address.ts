/** Reads the URL of `--from`. It may hold a password, so no error repeats any part of it. */
import { usage } from '../shared/exit.ts';

export type SourceAddress = {
  readonly host: string;
  readonly port: number;
  readonly hasTls: boolean;
  readonly database: number;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** The URL without the user and the password. */
  readonly shown: string;
};

const DEFAULT_PORT = 6379;
const EXPECTED =
  '--from: expected redis[s]://[user:password@]host[:port][/database]; ' +
  'in a password, write / ? # % as %2F %3F %23 %25';

/** `otherPassword` is used if the URL has none. Throws a usage failure. */
export const sourceAddressOf = (text: string, otherPassword?: string): SourceAddress => {
  const whole = text.includes('://') ? text : `redis://${text}`;
  if (!URL.canParse(whole)) throw usage(EXPECTED);
  const url = new URL(whole);
  const isRedis = /^rediss?:$/.test(url.protocol) && url.hostname !== '';
  if (!isRedis || !/^(?:\/\d{0,9})?$/.test(url.pathname + url.search + url.hash)) {
    throw usage(EXPECTED);
  }
  const port = url.port === '' ? DEFAULT_PORT : Number(url.port);
  const database = Number(url.pathname.slice(1));
  const name = decoded(url.username);
  const password = decoded(url.password) ?? otherPassword;
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port,
    hasTls: url.protocol === 'rediss:',
    database,
    // As for redis-cli, a single word before the @ is the password.
    user: password === undefined ? undefined : name,
    password: password ?? name,
    shown: `${url.protocol}//${url.hostname}:${port}/${database}`,
  };
};

const decoded = (part: string): string | undefined => {
  try {
    return part === '' ? undefined : decodeURIComponent(part);
  } catch {
    throw usage(EXPECTED);
  }
};
