/** What `serveKafka` takes, with every default. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext, type TlsOptions } from 'node:tls';
import { messageOf } from '../../base/any-error.ts';
import { checkFunction, flag, invalid, shown, whole } from '../../errors/argument-checks.ts';
import { checkOptionNames } from '../../errors/option-names.ts';
import { warn } from '../../errors/warnings.ts';
import { GIB, KIB, MIB } from '../../limits/limits.ts';
import { memoryPlan } from '../../limits/memory-budget.ts';
import { type DurationInput, type SizeInput, toBytes, toMilliseconds } from '../../units/values.ts';
import { checkHost, checkToken } from '../server/options.ts';

export const MESSAGE_BYTES_DEFAULT: number = MIB + 12;

/** One more port of the same broker, for clients that reach it by another address. */
export interface KafkaListenerOptions {
  /** 0 picks a free one. */
  readonly port: number;
  /** Name or address to listen on. Default: the broker's `host`. */
  readonly host?: string | undefined;
  /** `host` or `host:port` that this port's clients are told to connect to. Default: the address that each reached. */
  readonly advertisedAddress?: string | undefined;
}

/** How a store is served over the Kafka protocol. A number is milliseconds, or bytes. */
export interface KafkaOptions {
  /** 0 picks a free one. Default 9092. */
  readonly port?: number;
  /** Name or address to listen on. Default 127.0.0.1. Any but a loopback address needs a `token` or `noAuth`. */
  readonly host?: string;
  /** The SASL/PLAIN password, for any user name. At least 16 characters. Default: no authentication. */
  readonly token?: string;
  /** Allows any `host` without a `token`, and warns: whoever can connect has full access. Default false. */
  readonly noAuth?: boolean;
  /** Serves TLS, with these options of `tls.createServer`: at least `key` and `cert`. Default: plain TCP. */
  readonly tls?: TlsOptions;
  /** `host` or `host:port` that clients are told to connect to. Default: the address that each has reached. */
  readonly advertisedAddress?: string;
  /** More ports, each with its own advertised address. They share `token`, `noAuth` and `tls`. Default none. */
  readonly extraListeners?: readonly KafkaListenerOptions[];
  /** Whether a topic is created when a client first asks for it. Default true. */
  readonly autoCreateTopics?: boolean;
  /** Partitions of a topic that is created without a count. Default 1. */
  readonly defaultPartitions?: number;
  /** How long an empty group waits for more members before its first rebalance. Default 0. */
  readonly initialRebalanceDelay?: DurationInput;
  /** The shortest session timeout that a member may ask for. Default 6,000. */
  readonly minSessionTimeout?: DurationInput;
  /** How long a group without members keeps its commits. Default 7 days. */
  readonly offsetsRetention?: DurationInput;
  /** Bytes of one request. Default 100 MiB. */
  readonly maxRequestBytes?: SizeInput;
  /** Bytes of one record batch as it is sent, unless the topic sets `max.message.bytes`. Default 1,048,588. */
  readonly maxMessageBytes?: SizeInput;
  /** Bytes of one record batch after decompression. Default 64 MiB. */
  readonly maxDecompressedBytes?: SizeInput;
  /** Bytes of records that all fetches together keep in memory. Default 256 MiB. */
  readonly maxBufferedFetchBytes?: SizeInput;
  /** Connections open at once on each port. Default 4,096. */
  readonly maxConnections?: number;
  /** Members of all groups together. Default 10,000. */
  readonly maxMembers?: number;
  /** How long a connection may stay without a request. Default 10 minutes. */
  readonly idleTimeout?: DurationInput;
  /** How long `close` waits for requests that have started. Default 10,000. */
  readonly shutdownGrace?: DurationInput;
  /** On a shared store, how long this listener may be silent before another takes over. Default 10,000. */
  readonly leaseDuration?: DurationInput;
  /** Called with true when the listener starts to serve, and with false when it loses the lease of a shared store. */
  readonly onActive?: (active: boolean) => void;
  /** Called with storage errors, internal errors, and the reason whenever a connection is refused. */
  readonly onError?: (error: unknown) => void;
}

const TIMEOUT_MAX: number = 2 ** 31 - 1;
const PORT_MAX = 65_535;

type Optional = 'token' | 'tls' | 'advertisedAddress' | 'extraListeners';
type NumberName = {
  [Name in keyof KafkaOptions]-?: number extends KafkaOptions[Name] ? Name : never;
}[keyof KafkaOptions];

export interface KafkaSettings
  extends Required<Omit<KafkaOptions, Optional | NumberName>>, Readonly<Record<NumberName, number>> {
  readonly token: string | undefined;
  readonly tls: TlsOptions | undefined;
  /** The main port, then the extra ones. */
  readonly bindings: readonly Binding[];
}

export interface Binding {
  readonly host: string;
  readonly port: number;
  readonly advertised: { readonly host?: string; readonly port?: number };
}

const NUMBERS: Record<NumberName, readonly [fallback: number, least: number, most: number]> = {
  port: [9092, 0, PORT_MAX],
  defaultPartitions: [1, 1, 10_000],
  initialRebalanceDelay: [0, 0, TIMEOUT_MAX],
  minSessionTimeout: [6_000, 1, 1_800_000],
  offsetsRetention: [7 * 86_400_000, 1, Number.MAX_SAFE_INTEGER],
  maxRequestBytes: [100 * MIB, KIB, GIB],
  maxMessageBytes: [MESSAGE_BYTES_DEFAULT, 1, GIB],
  maxDecompressedBytes: [64 * MIB, KIB, GIB],
  maxBufferedFetchBytes: [256 * MIB, MIB, Number.MAX_SAFE_INTEGER],
  maxConnections: [4_096, 1, 1_000_000],
  maxMembers: [10_000, 1, 1_000_000],
  idleTimeout: [600_000, 1, TIMEOUT_MAX],
  shutdownGrace: [10_000, 0, TIMEOUT_MAX],
  leaseDuration: [10_000, 1_000, TIMEOUT_MAX],
};

const DURATIONS: ReadonlySet<NumberName> = new Set([
  'initialRebalanceDelay',
  'minSessionTimeout',
  'offsetsRetention',
  'idleTimeout',
  'shutdownGrace',
  'leaseDuration',
]);

const OTHERS = [
  'host',
  'token',
  'noAuth',
  'tls',
  'advertisedAddress',
  'extraListeners',
  'autoCreateTopics',
  'onActive',
  'onError',
] as const;
const NAMES: ReadonlySet<string> = new Set([...Object.keys(NUMBERS), ...OTHERS]);
const LISTENER_NAMES: ReadonlySet<string> = new Set(['port', 'host', 'advertisedAddress']);
const ADDRESS = /^(?:\[([\da-f:.]+)\]|([\w.-]{1,253}))(?::(\d+))?$/i;

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT`, naming the option. */
export function kafkaSettings(options: KafkaOptions): KafkaSettings {
  checkOptionNames(options, NAMES, 'serveKafka');
  const { host = '127.0.0.1', token, tls, autoCreateTopics = true, extraListeners = [] } = options;
  checkHost(host);
  checkToken(token);
  const noAuth = flag('noAuth', options.noAuth);
  if (noAuth && token !== undefined) throw invalid('option noAuth must not be set together with a token');
  if (!Array.isArray(extraListeners)) throw invalid('option extraListeners must be an array');
  if (tls !== undefined) checkTls(tls);
  const numbers = (Object.keys(NUMBERS) as NumberName[]).map((name) => {
    const [fallback, least, most] = NUMBERS[name];
    const fitting = name === 'maxBufferedFetchBytes' ? Math.max(least, memoryPlan().kafkaBytes) : Infinity;
    return [name, whole(name, numberOf(name, options[name]), Math.min(fallback, fitting), least, most)];
  });
  return {
    ...(Object.fromEntries(numbers) as Record<NumberName, number>),
    host,
    token,
    tls,
    noAuth,
    bindings: [
      bindingOf(options, host, ''),
      ...Array.from(extraListeners, (extra: KafkaListenerOptions, index) =>
        extraBindingOf(extra, host, `extraListeners[${index}].`),
      ),
    ],
    autoCreateTopics: flag('autoCreateTopics', autoCreateTopics),
    onActive: callback('onActive', options.onActive),
    onError: callback('onError', options.onError),
  };
}

function numberOf(name: NumberName, value: KafkaOptions[NumberName]): number | undefined {
  if (DURATIONS.has(name)) return toMilliseconds(name, value);
  return (name.endsWith('Bytes') ? toBytes(name, value) : value) as number | undefined;
}

function extraBindingOf(options: Partial<KafkaListenerOptions>, mainHost: string, prefix: string): Binding {
  checkOptionNames(options, LISTENER_NAMES, 'serveKafka', prefix);
  const { port, host = mainHost } = options;
  if (port === undefined) throw invalid(`option ${prefix}port must be given`);
  checkHost(host, `${prefix}host`);
  return bindingOf(options, host, prefix);
}

function bindingOf({ port, advertisedAddress }: Partial<KafkaListenerOptions>, host: string, prefix: string): Binding {
  return {
    host,
    port: whole(`${prefix}port`, port, ...NUMBERS.port),
    advertised: advertisedOf(`${prefix}advertisedAddress`, advertisedAddress),
  };
}

function advertisedOf(name: string, address: string | undefined): Binding['advertised'] {
  if (address === undefined) return {};
  const [, bracketed, plain, port] = (typeof address === 'string' && ADDRESS.exec(address)) || [];
  const host = bracketed ?? plain;
  if (host === undefined || /^(?:0\.0\.0\.0|::|\d+)$/.test(host) || Number(port) < 1 || Number(port) > PORT_MAX) {
    throw invalid(`option ${name} must be a host or host:port that clients can reach, got ${shown(address)}`);
  }
  return port === undefined ? { host } : { host, port: Number(port) };
}

/** What the user's function throws must not interrupt a request or the lease. */
function callback<T>(name: string, given: ((argument: T) => void) | undefined): (argument: T) => void {
  if (given !== undefined) checkFunction(name, given);
  return (argument) => {
    try {
      given?.(argument);
    } catch (error) {
      warn('MILLRACE_CALLBACK_FAILED', `option ${name} of serveKafka threw ${String(error)}`);
    }
  };
}

/** Refuses TLS options with which no handshake could succeed. */
function checkTls(tls: TlsOptions | null): void {
  const { key, cert, passphrase, pfx, SNICallback } = tls ?? {};
  if (pfx !== undefined || SNICallback !== undefined) return;
  if (key === undefined || cert === undefined) throw invalid('option tls must have a key and a cert, or a pfx');
  if (Array.isArray(key) || Array.isArray(cert)) return;
  const certificate = parsed('the TLS certificate must be PEM text', () => {
    createSecureContext({ cert });
    return new X509Certificate(cert);
  });
  const privateKey = parsed('the TLS key must be PEM text, and decrypted unless tls.passphrase is set', () =>
    createPrivateKey({ key, passphrase }),
  );
  // OpenSSL compares them only if they are of the same algorithm.
  if (!certificate.checkPrivateKey(privateKey)) throw invalid('the TLS key does not belong to the certificate');
}

function parsed<T>(rule: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw invalid(`${rule} (${messageOf(error)})`);
  }
}
