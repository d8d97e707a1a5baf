/** What `serve` takes: plain data, checked once, with every default in one place. */
import { checkFunction, invalid, shown } from '../../errors/argument-checks.ts';
import { checkOptionNames } from '../../errors/option-names.ts';
import { GIB, LINE_BYTES_DEFAULT } from '../../limits/limits.ts';
import { type DurationInput, type SizeInput, toBytes, toMilliseconds } from '../../units/values.ts';

/** How a store is served over HTTP. */
export interface ServeOptions {
  /** 0 takes a free one. Default 6455. */
  readonly port?: number;
  /** Name or address to listen on. Default 127.0.0.1: this machine alone. Anything else needs a `token`. */
  readonly host?: string;
  /** What requests have to carry as `Authorization: Bearer`. 16 characters or more. Default: none asked for. */
  readonly token?: string;
  /** Host names that requests may name beside those of this machine, such as that of a proxy. Default none. */
  readonly allowedHosts?: readonly string[];
  /** Bytes of one append's body. Default 1 GiB. */
  readonly maxBodyBytes?: SizeInput;
  /**
   * Bytes of one line of a body, and of the whole body of a conditional append or a batch. Default 100 MiB: the largest
   * usual record, with every byte escaped.
   */
  readonly maxLineBytes?: SizeInput;
  /** Requests that follow a stream at once. Default 256. */
  readonly maxFollowers?: number;
  /** Connections open at once. Default 4,096. */
  readonly maxConnections?: number;
  /** The time in which a request's headers have to arrive. Default 10 s. */
  readonly headerTimeout?: DurationInput;
  /** The time without a byte in either direction after which a connection is closed. Default 60 s. */
  readonly idleTimeout?: DurationInput;
  /** The time between signs of life to a follower; less than `idleTimeout`. Default 15 s. */
  readonly heartbeatInterval?: DurationInput;
  /** The time that `close` leaves requests to finish. Default 10 s. */
  readonly shutdownGrace?: DurationInput;
  /** Told of what is answered as an internal error. Default: nobody is. */
  readonly onError?: (error: unknown) => void;
}

export type ServerSettings = Required<Omit<ServeOptions, 'token' | NumberName>> &
  Readonly<Record<NumberName, number>> & { readonly token: string | undefined };

export const PORT_DEFAULT = 6455;
const PORT_MAX = 65_535;
const TOKEN_CHARACTERS_MIN = 16;
/** What a header can carry. */
const TOKEN = /^[\x21-\x7e]+$/;
const TIMEOUT_MAX: number = 2 ** 31 - 1;

interface NumberRule {
  readonly fallback: number;
  readonly from: number;
  readonly to: number;
  readonly convert?: (name: string, value: DurationInput) => unknown;
}

const NUMBERS: Readonly<Record<NumberName, NumberRule>> = {
  port: { fallback: PORT_DEFAULT, from: 0, to: PORT_MAX },
  maxBodyBytes: { fallback: GIB, from: 1, to: Number.MAX_SAFE_INTEGER, convert: toBytes },
  maxLineBytes: { fallback: LINE_BYTES_DEFAULT, from: 1, to: GIB, convert: toBytes },
  maxFollowers: { fallback: 256, from: 0, to: 1_000_000 },
  maxConnections: { fallback: 4_096, from: 1, to: 1_000_000 },
  headerTimeout: { fallback: 10_000, from: 1, to: TIMEOUT_MAX, convert: toMilliseconds },
  idleTimeout: { fallback: 60_000, from: 1, to: TIMEOUT_MAX, convert: toMilliseconds },
  heartbeatInterval: { fallback: 15_000, from: 1, to: TIMEOUT_MAX, convert: toMilliseconds },
  shutdownGrace: { fallback: 10_000, from: 0, to: TIMEOUT_MAX, convert: toMilliseconds },
};
type NumberName = 'port' | `max${'BodyBytes' | 'LineBytes' | 'Followers' | 'Connections'}` | TimeName;
type TimeName = 'headerTimeout' | 'idleTimeout' | 'heartbeatInterval' | 'shutdownGrace';

const OTHERS = ['host', 'token', 'allowedHosts', 'onError'] as const;
const NAMES: ReadonlySet<string> = new Set([...Object.keys(NUMBERS), ...OTHERS]);

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming option and range. */
export function serverSettings(options: ServeOptions): ServerSettings {
  checkOptionNames(options, NAMES, 'serve');
  const { host = '127.0.0.1', token, allowedHosts = [], onError = () => undefined } = options;
  checkHost(host);
  const areNames = Array.isArray(allowedHosts) && allowedHosts.every((name) => typeof name === 'string');
  if (!areNames) throw invalid('option allowedHosts must be an array of host names');
  checkFunction('onError', onError);
  checkToken(token);
  const numbers = Object.fromEntries(
    (Object.keys(NUMBERS) as NumberName[]).map((name) => [name, numberOf(name, options[name])]),
  ) as Record<NumberName, number>;
  const { heartbeatInterval, idleTimeout } = numbers;
  if (heartbeatInterval >= idleTimeout && options.heartbeatInterval !== undefined) {
    throw invalid(`option heartbeatInterval (${heartbeatInterval}) must be less than idleTimeout (${idleTimeout})`);
  }
  return {
    ...numbers,
    heartbeatInterval: Math.min(heartbeatInterval, Math.ceil(idleTimeout / 2)),
    host,
    token,
    allowedHosts: allowedHosts.map((name) => name.toLowerCase()),
    onError,
  };
}

export function checkHost(host: string, name: string = 'host'): void {
  if (typeof host !== 'string' || host === '') {
    throw invalid(`option ${name} must be a host name or an address, got ${shown(host)}`);
  }
}

export function checkToken(token: string | undefined): void {
  if (token !== undefined && !isToken(token)) {
    throw invalid(`option token must have at least ${TOKEN_CHARACTERS_MIN} printable ASCII characters and no spaces`);
  }
}

function isToken(token: unknown): boolean {
  return typeof token === 'string' && token.length >= TOKEN_CHARACTERS_MIN && TOKEN.test(token);
}

function numberOf(name: NumberName, given: DurationInput | undefined): number {
  const { fallback, from, to, convert } = NUMBERS[name];
  if (given === undefined) return fallback;
  const value = convert?.(name, given) ?? given;
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= from && value <= to) return value;
  throw invalid(`option ${name} must be an integer from ${from} to ${to}, got ${shown(value)}`);
}
