/** `millrace serve`: the store over HTTP, with a dashboard. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { type Command, Option } from 'commander';
import { parseDirectory } from '../command/addresses.ts';
import { open } from '../command/engine.ts';
import { openOrMake } from '../command/open-existing.ts';
import { objectsGiven } from '../command/open-place.ts';
import { asUsage } from '../command/usage.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { Store } from '../../index.ts';
import { holdsStore } from '../../internal.ts';
import type { KafkaBroker } from '../kafka/index.ts';
import { listen, listeningAddress } from '../server/listen.ts';
import { PORT_DEFAULT, type ServeOptions, serverSettings } from '../server/options.ts';
import { serve } from '../server/server.ts';
import { parseBytes, parseLimit, parsePort } from './arguments.ts';
import { type CompactionFlags, compactionOption, tuningOf } from './compaction-options.ts';
import { openSharedFor } from './directory-access.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson } from './output.ts';
import { PLACE_EXAMPLE, requireOwnerOption } from './place.ts';
import { httpOptionsOf, type KafkaFlags, kafkaOptionsOf, listenForKafka, withKafkaFlags } from './serve-kafka.ts';
import { openReplicated, type ReplicaFlags, replicaOptionsOf, replicaStop, withReplicaFlags } from './serve-replica.ts';
import { inlineOption, StoreCommand } from './store-command.ts';
import type { StoreOptions } from './store-access.ts';

interface ServeCommandOptions extends StoreOptions, KafkaFlags, ReplicaFlags, CompactionFlags {
  readonly port: number;
  readonly host: string;
  readonly token?: string;
  readonly allowHost?: readonly string[];
  readonly maxBody?: number;
  readonly maxFollowers?: number;
  readonly readOnly?: true;
}

const TOKEN_VARIABLE = 'MILLRACE_TOKEN';
const WATCH_INTERVAL = 250;

export function serveCommand(): Command {
  const command = new StoreCommand('serve')
    .summary('serve the store over HTTP, with a dashboard')
    .description(
      'Serves the store over HTTP until Ctrl-C: appends, reads, followers, metrics and a dashboard. Listens on ' +
        'the loopback interface by default. Any other address requires a token, and should be used with a TLS ' +
        'proxy. Any number of servers can serve one shared store. With --kafka, Kafka clients can connect too.',
    )
    .storeArgument('<dir>', 'directory of the store', parseDirectory)
    .option('--port <number>', 'port to listen on; 0 picks a free one', parsePort, PORT_DEFAULT)
    .option('--host <host>', 'name or address to listen on', '127.0.0.1')
    .option(
      '--token <token>',
      `bearer token that requests must carry; prefer ${TOKEN_VARIABLE}, which other users cannot see`,
    )
    .option('--allow-host <name...>', "additional Host header values to accept, such as a proxy's name")
    .option('--max-body <size>', 'maximum size of the body of an append (default: 1 GiB)', parseBytes)
    .option('--max-followers <n>', 'maximum concurrent followers (default: 256)', parseLimit)
    .addOption(
      new Option('--read-only', 'serve reads only; another process may have the store open').conflicts([
        'maxBody',
        'inline',
      ]),
    )
    .addOption(compactionOption().conflicts('readOnly'))
    .addOption(requireOwnerOption())
    .addOption(inlineOption());
  return withKafkaFlags(withReplicaFlags(command))
    .option('--json', 'print the address as a JSON object')
    .examples(
      'millrace serve ./data',
      'millrace serve ./data --kafka 9092',
      'millrace serve ./data --replica s3://my-bucket/data/',
      'millrace serve ./data --port 8080 --read-only',
      `millrace serve ${PLACE_EXAMPLE} --inline`,
      `${TOKEN_VARIABLE}=$(openssl rand -hex 24) millrace serve ./data --host 0.0.0.0`,
    )
    .action((dir: string | undefined, options: ServeCommandOptions) =>
      interruptible(async (signal) => {
        for (let next: ServeCommandOptions | undefined = options; next !== undefined && !signal.aborted;)
          next = await serveStore(dir, next, signal);
      }),
    );
}

/** Returns the options to start again with, if the store has to catch up with its replica. */
async function serveStore(
  dir: string | undefined,
  options: ServeCommandOptions,
  signal: AbortSignal,
): Promise<ServeCommandOptions | undefined> {
  const json = options.json === true;
  const serveOptions = serveOptionsOf(options);
  const kafka = await kafkaOptionsOf(options, serveOptions);
  const http = httpOptionsOf(options, serveOptions);
  // Before a store is created.
  const { address } = await asUsage(() => listeningAddress(serverSettings(http)));
  // The writer of a store or a replica that exists may hold the ports until it hands over.
  if (dir !== undefined && options.replica === undefined && !(await holdsStore(dir))) {
    for (const port of [options.port, options.kafka ?? 0]) {
      await using probe = createServer((socket) => socket.destroy());
      await listen(probe, port, address);
    }
  }
  const store = await openFor(dir, options, signal);
  if (store === undefined) return undefined;
  const outdated = new AbortController();
  let hasStopped = false;
  const stopped = (error: unknown): void => {
    if (replicaStop(error) === 'outdated') outdated.abort();
    if (hasStopped || outdated.signal.aborted) return;
    hasStopped = true;
    const reason = error instanceof Error ? error.message : String(error);
    const rejected = options.readOnly === true ? 'reads' : 'appends';
    note(`the store has stopped, and rejects ${rejected} until this process is restarted: ${reason}`, json);
    // Closing tells whether the replica lacks anything of a writer that was replaced.
    if (replicaStop(error) !== 'replaced') process.exitCode = 1;
  };
  store.on('failed', stopped);
  // Lost commits emit no event unless a write meets them.
  const watch = setInterval(() => store.failure && stopped(store.failure), WATCH_INTERVAL);
  try {
    const server = await serve(store, http);
    let broker: KafkaBroker | undefined;
    try {
      broker = kafka && (await listenForKafka(store, kafka, options));
      const served = { url: server.url, dir: dir ?? null, readOnly: options.readOnly === true };
      const kafkaExtra = broker?.extraAddresses;
      const also =
        broker === undefined
          ? ''
          : ` with a Kafka listener at ${[broker.address, ...(kafkaExtra ?? [])].join(' and ')}`;
      if (json) await printJson({ ...served, kafka: broker?.address, kafkaExtra });
      else await print(`${dir ?? 'the shared store'} is served at ${server.url}${also} until Ctrl-C\n`);
      const ending = AbortSignal.any([signal, outdated.signal]);
      if (!ending.aborted) await once(ending, 'abort');
      if (!signal.aborted) {
        note('another writer has changed the replica: reopening the store to catch up', json);
        // Ports that were picked stay the same.
        const kafkaPort = broker && { kafka: Number(broker.address.split(':').at(-1)) };
        return {
          ...options,
          port: options.port || Number(new URL(server.url).port),
          ...(options.kafka === 0 && kafkaPort),
        };
      }
      store.replicaControl?.sendEagerly();
      note(`${String(signal.reason)}: finishing active requests`, json);
      return undefined;
    } finally {
      await Promise.all([server.close(), broker?.close()]);
    }
  } finally {
    clearInterval(watch);
    await store.close();
    if (store.hasLeftReplicaBehind) process.exitCode = 1;
  }
}

/** `undefined` if the signal has ended the wait for another writer. */
async function openFor(
  dir: string | undefined,
  options: ServeCommandOptions,
  signal: AbortSignal,
): Promise<Store | undefined> {
  const { readOnly, objects, json } = options;
  const replica = await replicaOptionsOf(dir, options, signal);
  const isStop = (error: unknown): boolean => signal.aborted && isMillraceError(error, 'ERR_MILLRACE_ABORTED');
  if (dir === undefined) {
    const mode = readOnly === true ? 'read' : 'create';
    return openSharedFor(mode, options, { ...tuningOf(options), signal }).catch((error: unknown) => {
      if (isStop(error)) return undefined;
      throw error;
    });
  }
  const where = { dir, ...(await objectsGiven(objects)) };
  if (readOnly === true) return open({ ...where, readOnly });
  const made = (): void => {
    note(`there was no store in ${dir}: created a new one`, json === true);
  };
  try {
    const writable = { ...where, ...tuningOf(options), requireOwner: options.requireOwner === true };
    return await (replica ? openReplicated({ ...writable, replica }, made, json === true) : openOrMake(writable, made));
  } catch (error) {
    if (isStop(error)) return undefined;
    if (!isMillraceError(error, 'ERR_MILLRACE_LOCKED') || error.details.reason === 'replica') throw error;
    const message = `${error.message}; "millrace serve ${dir} --read-only" serves its records meanwhile`;
    throw new MillraceError(error.code, message, { details: error.details, cause: error });
  }
}

function serveOptionsOf(options: ServeCommandOptions): ServeOptions {
  const { port, host, token, allowHost, maxBody, maxFollowers, json } = options;
  const secret = token ?? process.env[TOKEN_VARIABLE];
  return {
    port,
    host,
    ...(secret === undefined || secret === '' ? {} : { token: secret }),
    ...(allowHost === undefined ? {} : { allowedHosts: allowHost }),
    ...(maxBody === undefined ? {} : { maxBodyBytes: maxBody }),
    ...(maxFollowers === undefined ? {} : { maxFollowers }),
    onError: (error) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      note(`a request failed: ${text}`, json === true);
    },
  };
}
