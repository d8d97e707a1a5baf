/** `millrace serve --kafka`. The listener is loaded only with that flag. */
import { readFile } from 'node:fs/promises';
import { InvalidArgumentError } from 'commander';
import { LRUCache } from 'lru-cache';
import { isError, messageOf } from '../../base/any-error.ts';
import { asUsage, usageError } from '../command/usage.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { silence } from '../../errors/warnings.ts';
import type { Store } from '../../index.ts';
import type { KafkaBroker, KafkaListenerOptions, KafkaOptions } from '../kafka/index.ts';
import type { ServeOptions } from '../server/options.ts';
import { parseBytes, parseLimit, parsePath, parsePort } from './arguments.ts';
import { note, warn } from './output.ts';
import type { StoreOptions } from './store-access.ts';
import type { Subcommand } from './subcommand.ts';

export interface KafkaFlags {
  readonly kafka?: number;
  readonly kafkaAdvertise?: string;
  readonly kafkaListener?: readonly KafkaListenerOptions[];
  readonly kafkaNoAuth?: true;
  readonly kafkaPartitions?: number;
  readonly kafkaAutoCreate: boolean;
  readonly kafkaMaxMessage?: number;
  readonly kafkaTlsCert?: string;
  readonly kafkaTlsKey?: string;
  readonly readOnly?: true;
}

const FLAGS: Readonly<Record<string, string>> = {
  advertisedAddress: '--kafka-advertise',
  extraListeners: 'the advertised address of --kafka-listener',
  defaultPartitions: '--kafka-partitions',
  maxMessageBytes: '--kafka-max-message',
};

const LISTENER = /^(?:(?:\[([\da-f:.]+)\]|([\w.-]+)):)?(\d+)(?:=(.+))?$/i;

/** Clients retry many times a second, so the same message is printed once in this time. */
const REPEAT_INTERVAL = 60_000;

export function withKafkaFlags(command: Subcommand): Subcommand {
  return command
    .option('--kafka <port>', 'also listen for Kafka clients; 0 picks a free port', parsePort)
    .option('--kafka-advertise <address>', 'host or host:port that Kafka clients are told to connect to')
    .option('--kafka-listener <spec>', 'one more Kafka port, as [host:]port[=advertised]; can be repeated', addListener)
    .option(
      '--kafka-no-auth',
      'let Kafka clients in without a token on any --host; HTTP without one stays on 127.0.0.1',
    )
    .option('--kafka-partitions <n>', 'partitions of a topic that is created without a count (default: 1)', parseLimit)
    .option('--no-kafka-auto-create', 'do not create topics on first use')
    .option('--kafka-max-message <size>', 'maximum size of a record batch (default: about 1 MiB)', parseBytes)
    .option('--kafka-tls-cert <file>', 'PEM certificate chain: serve Kafka clients over TLS', parsePath)
    .option('--kafka-tls-key <file>', 'PEM private key of that certificate', parsePath);
}

function addListener(text: string, earlier: readonly KafkaListenerOptions[] = []): KafkaListenerOptions[] {
  const [, bracketed, plain, port, advertisedAddress] = LISTENER.exec(text) ?? [];
  if (port === undefined)
    throw new InvalidArgumentError('Use [host:]port[=advertised], such as 29092=localhost:29092.');
  return [...earlier, { host: bracketed ?? plain, port: parsePort(port), advertisedAddress }];
}

/** `--kafka-no-auth` opens only the Kafka ports to other machines. */
export function httpOptionsOf({ kafkaNoAuth }: KafkaFlags, options: ServeOptions): ServeOptions {
  return kafkaNoAuth === true && options.token === undefined ? { ...options, host: '127.0.0.1' } : options;
}

/** Checked before a store is opened or created. `undefined` without `--kafka`. */
export async function kafkaOptionsOf(
  flags: KafkaFlags,
  { host, token }: ServeOptions,
): Promise<KafkaOptions | undefined> {
  const own = defined({
    advertisedAddress: flags.kafkaAdvertise,
    extraListeners: flags.kafkaListener,
    noAuth: flags.kafkaNoAuth,
    defaultPartitions: flags.kafkaPartitions,
    autoCreateTopics: flags.kafkaAutoCreate ? undefined : false,
    maxMessageBytes: flags.kafkaMaxMessage,
    tls: await tlsOf(flags),
  });
  if (flags.kafka === undefined) {
    if (Object.keys(own).length > 0) throw usageError('the options of the Kafka listener need --kafka <port>');
    return undefined;
  }
  if (flags.readOnly === true) throw usageError('--kafka cannot be used with --read-only: consumers commit offsets');
  const options = defined({ ...own, port: flags.kafka, host, token: own.noAuth === true ? undefined : token });
  const { kafkaSettings } = await import('../kafka/options.ts');
  try {
    kafkaSettings(options);
  } catch (error) {
    throw usageError(messageOf(error).replace(/^option (\w+)\S*/, (text, name: string) => FLAGS[name] ?? text));
  }
  (await import('../kafka/records/crc32c.ts')).checkCrc32c();
  const { allowedBindings } = await import('../kafka/network/acceptor.ts');
  await asUsage(() => allowedBindings(kafkaSettings(options)));
  return options;
}

export async function listenForKafka(store: Store, options: KafkaOptions, flags: StoreOptions): Promise<KafkaBroker> {
  const json = flags.json === true;
  const { serveKafka } = await import('../kafka/index.ts');
  const printed = new LRUCache<string, true>({ max: 1_000, ttl: REPEAT_INTERVAL });
  const onError = (error: unknown): void => {
    const text = isError(error) && !isMillraceError(error) ? String(error.stack) : messageOf(error);
    if (printed.has(text)) return;
    printed.set(text, true);
    note(text, json);
  };
  silence('MILLRACE_KAFKA_NO_AUTH', (message) => warn(message, json));
  let hasStarted = false;
  const onActive = (active: boolean): void => {
    if (hasStarted) note(`the Kafka listener ${active ? 'has taken over' : 'waits for'} the store's lease`, json);
  };
  const broker = await asUsage(() => serveKafka(store, { ...options, onError, onActive }));
  hasStarted = true;
  if (!broker.active) onActive(false);
  return broker;
}

async function tlsOf({ kafkaTlsCert, kafkaTlsKey }: KafkaFlags): Promise<KafkaOptions['tls']> {
  if (kafkaTlsCert === undefined && kafkaTlsKey === undefined) return undefined;
  if (kafkaTlsCert === undefined || kafkaTlsKey === undefined) {
    throw usageError('--kafka-tls-cert and --kafka-tls-key must be given together');
  }
  const read = (path: string): Promise<Buffer> =>
    readFile(path).catch((error: unknown) => {
      throw usageError(`cannot read ${path}: ${messageOf(error)}`);
    });
  return { cert: await read(kafkaTlsCert), key: await read(kafkaTlsKey) };
}

function defined(options: { readonly [Name in keyof KafkaOptions]: KafkaOptions[Name] | undefined }): KafkaOptions {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}
