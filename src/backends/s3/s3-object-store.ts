/** Objects in a bucket of S3, or of any server that speaks it. Loaded only through `millrace/s3`. */
import { throwIfAborted } from '../../errors/aborted.ts';
import { inspect, types } from 'node:util';
import { nodeFlag } from '../../base/node-options.ts';
import { systemRandom } from '../../base/random.ts';
import { PageArena } from '../../base/page-arena.ts';
import { MIB } from '../../limits/limits.ts';
import { loadedModules, S3_MODULE } from '../../object/own-modules.ts';
import { checkRange } from '../../object/object-errors.ts';
import { checkObjectKey } from '../../object/object-key.ts';
import type {
  DeleteFailed,
  ObjectEntry,
  ObjectStore,
  ObjectStoreComponent,
  ObjectWriter,
  WriterMemory,
} from '../../object/object-store.ts';
import type { RequestCounts, RequestTally } from '../../object/request-tally.ts';
import type { RetryEnvironment } from '../../object/retry.ts';
import { failRead } from './absence.ts';
import { openRequests } from './client.ts';
import { DeletePace, deleteObjects } from './deletion.ts';
import { listObjects, listUnfinishedUploads } from './listing.ts';
import { headObject } from './metadata.ts';
import { abortUpload } from './multipart-upload.ts';
import { checkS3Options, planParts, type S3Options, type S3Settings, writerMemoryOf } from './options.ts';
import { environmentProxies, type ProxyRules } from './proxy-rules.ts';
import { readRange, streamRange } from './reader.ts';
import type { S3Requests } from './requests.ts';
import { loadSdk } from './sdk.ts';
import { allocateStoreMemory } from './store-memory.ts';
import { S3Writer } from './writer.ts';

const NONCE_BYTES = 16;
/** What is not touched takes no memory. Writers that want more at once get memory of their own. */
const WRITERS_BYTES: number = 64 * MIB;

export class S3ObjectStore implements ObjectStore {
  readonly #requests: S3Requests;
  readonly #options: S3Settings;
  readonly #pace = new DeletePace();
  /** Of parts, used again by the writers that follow: left to the collector, they would count until it runs. */
  #memory: PageArena | undefined;

  constructor(options: S3Options, environment?: RetryEnvironment, shared?: SharedArrayBuffer, proxies?: ProxyRules) {
    this.#options = checkS3Options(options);
    this.#requests = openRequests(this.#options, environment, shared, proxies);
  }

  /** Requests sent and errors met, by name. */
  get counters(): RequestCounts {
    return this.#requests.counters;
  }

  tally(): RequestTally {
    return this.#requests.counters.tally();
  }

  get writerMemory(): WriterMemory {
    return writerMemoryOf(this.#options);
  }

  async create(key: string, memory?: number, bytes?: number): Promise<ObjectWriter> {
    checkObjectKey(key);
    this.#memory ??= new PageArena(WRITERS_BYTES);
    return new S3Writer({
      memory: this.#memory,
      requests: this.#requests,
      key,
      parts: planParts(this.#options, memory, bytes),
      expectedBytes: bytes,
      conditionalWrites: this.#options.conditionalWrites ?? true,
      nonce: Buffer.from(systemRandom.bytes(NONCE_BYTES)).toString('hex'),
    });
  }

  async read(
    key: string,
    position: number,
    length: number,
    signal?: AbortSignal,
    into?: Uint8Array,
  ): Promise<Uint8Array> {
    checkRange(position, length);
    checkObjectKey(key);
    throwIfAborted(signal);
    return readRange(this.#requests, { key, position, length, into }, signal).catch((error: unknown) =>
      failRead(this.#requests, key, error, signal),
    );
  }

  async *stream(
    key: string,
    position: number,
    length: number,
    signal?: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, void> {
    checkRange(position, length);
    checkObjectKey(key);
    try {
      yield* streamRange(this.#requests, { key, position, length }, signal);
    } catch (error) {
      await failRead(this.#requests, key, error, signal);
    }
  }

  async size(key: string): Promise<number | undefined> {
    checkObjectKey(key);
    return (await headObject(this.#requests, key))?.bytes;
  }

  delete(keys: readonly string[], failed?: DeleteFailed): Promise<string[]> {
    return deleteObjects(this.#requests, keys, this.#pace, failed);
  }

  list(prefix = '', signal?: AbortSignal): AsyncIterable<ObjectEntry> {
    return listObjects(this.#requests, prefix, signal);
  }

  /** Aborts multipart uploads: a process that was stopped in the middle of one leaves its parts behind. */
  async removeUnfinished(
    startedBefore: number,
    dryRun = false,
    isAbandoned?: (key: string) => Promise<boolean>,
  ): Promise<number> {
    let count = 0;
    for await (const { key, uploadId, startedAt } of listUnfinishedUploads(this.#requests)) {
      if (startedAt >= startedBefore && (await isAbandoned?.(key)) !== true) continue;
      if (!dryRun) await abortUpload(this.#requests, key, uploadId);
      count += 1;
    }
    return count;
  }

  async close(): Promise<void> {
    this.#requests.close();
    this.#memory?.close();
  }
}

/** Builds the store that a descriptor of this module describes. */
export async function openObjectStore(described: unknown, shared?: SharedArrayBuffer): Promise<S3ObjectStore> {
  await loadSdk();
  const { proxies, ...options } = { ...(described as { readonly proxies?: ProxyRules }) };
  // A descriptor that went through JSON has lost its memory.
  return new S3ObjectStore(
    checkS3Options(options),
    undefined,
    types.isSharedArrayBuffer(shared) ? shared : undefined,
    proxies,
  );
}

/**
 * Describes a bucket for `open({ objects })`. Nothing is sent before the store is opened. Printing the result, or
 * turning it into JSON, leaves the credentials out.
 */
export function describeS3Store(options: S3Options): ObjectStoreComponent {
  const checked = structuredClone(checkS3Options(options));
  loadedModules.set(S3_MODULE, { openObjectStore });
  const { credentials, ...shown } = checked;
  if (typeof shown.proxy === 'string') shown.proxy = new URL(shown.proxy).origin;
  const summary = { ...shown, ...(credentials === undefined ? {} : { credentials: '[redacted]' }) };
  const shared = allocateStoreMemory();
  const proxies = checked.proxy === undefined ? environmentProxies(process.env, nodeFlag('use-env-proxy')) : undefined;
  const described = { ...checked, ...(proxies === undefined ? {} : { proxies }) };
  const component = {
    descriptor: { module: S3_MODULE, options: { ...described }, shared },
    open: () => openObjectStore(described, shared),
  };
  Object.defineProperty(component, 'descriptor', { enumerable: false });
  Object.defineProperty(component, 'toJSON', { value: () => summary });
  Object.defineProperty(component, inspect.custom, { value: () => `s3 ${inspect(summary)}` });
  return component;
}
