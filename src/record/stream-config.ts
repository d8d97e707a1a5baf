/** What may be set per stream. */
import { flag, invalid } from '../errors/argument-checks.ts';
import { haveSameTimes, type KeyCompaction } from './key-compaction.ts';
import type { Mutable } from './run-columns.ts';
import { metadataText, parseMetadata, type StreamMetadata } from './stream-metadata.ts';

/** Codec of chunks. With `zstd`, flushes write LZ4 and compaction packs it. `lz4` is faster for random reads. */
export type Compression = 'zstd' | 'lz4' | 'none';
/** In the order of their numbers on disk. */
export const COMPRESSIONS: readonly Compression[] = ['lz4', 'none', 'zstd'];
/** What removes records: retention alone, or also a later record of the same key. */
export type Cleanup = 'delete' | 'compact';

/** What a stream keeps. Without either bound, everything. */
export interface Retention {
  /** User bytes to keep at least; older runs go once the rest holds this much. Unlimited when absent. */
  readonly maxBytes?: number;
  /**
   * Milliseconds to keep a record after its timestamp, also of a stream that is idle. A record from before 1973 or
   * from the far future ages from when it was stored. Unlimited when absent.
   */
  readonly maxAge?: number;
  /**
   * Deletes the stream, with its settings, consumers and publishers, once `maxAge` has emptied it. Needs `maxAge`. A
   * stream that was never written stays. Default false.
   */
  readonly deleteWhenEmpty?: boolean;
}

type RetentionInput = { readonly [Name in keyof Retention]: Retention[Name] | undefined };

/** The settings of a stream. */
export interface StreamConfig {
  /** Codec of chunks written from now on. Default `zstd`, which also packs older chunks. */
  readonly compression: Compression;
  /** What it keeps. Default everything. */
  readonly retention: Retention;
  /** `delete`: retention alone removes records. `compact`: each key keeps its latest record. Default `delete`. */
  readonly cleanup: Cleanup;
  /** Milliseconds from logical deletion until the bytes are gone from every file. Off when absent. */
  readonly deletionDeadline?: number;
  /** The stream's own times for `cleanup: 'compact'`. Absent when it has none. */
  readonly keyCompaction?: KeyCompaction;
  /** What the user keeps with the stream: frozen, and parsed at each access. Absent when there is none. */
  readonly metadata?: StreamMetadata;
}

/** A stream as the coordinator knows it. */
export interface StreamDescription {
  /** Never reused, also after deletion. From 1. */
  readonly streamId: number;
  /** Unique in the store. */
  readonly name: string;
  /** Its settings. */
  readonly config: StreamConfig;
}

export const STREAM_CONFIG_DEFAULT: StreamConfig = { compression: 'zstd', cleanup: 'delete', retention: {} };
/** The store's own streams are rewritten often, or read at random. */
export const HIDDEN_STREAM_CONFIG: StreamConfig = { ...STREAM_CONFIG_DEFAULT, compression: 'lz4' };

/** Where the Kafka listener describes a topic in the metadata of its streams. */
export const TOPIC_LABEL_KEY = '@kafka';

const TEXT: unique symbol = Symbol('metadata text');

const METADATA_FROM_TEXT: PropertyDescriptorMap = {
  metadata: {
    enumerable: true,
    get(this: { [TEXT]: string }) {
      return parseMetadata(this[TEXT]);
    },
  },
  // Otherwise `console.log` shows `[Getter]`.
  [Symbol.for('nodejs.util.inspect.custom')]: {
    value(this: StreamConfig) {
      return { ...this };
    },
  },
};

/**
 * `settings` with the metadata of that JSON text. Handles and listings hold only the text, which the heap limit counts:
 * parsed, it can take twenty times as much.
 */
export function withMetadata(settings: StreamConfig, text: string | undefined): StreamConfig {
  if (text === undefined) return settings;
  return Object.defineProperties(Object.defineProperty({ ...settings }, TEXT, { value: text }), METADATA_FROM_TEXT);
}

/** The config's metadata as checked JSON text. */
export function metadataTextOf(config: StreamConfig & { readonly [TEXT]?: string }): string | undefined {
  return Object.hasOwn(config, TEXT) ? config[TEXT] : metadataText(config.metadata);
}

/** The retention with only what is set. Its limits are checked already. */
export function plainRetention({ maxBytes, maxAge, deleteWhenEmpty }: RetentionInput): Retention {
  const deletes = flag('retention.deleteWhenEmpty', deleteWhenEmpty);
  if (deletes && maxAge === undefined) {
    throw invalid('option retention.deleteWhenEmpty must be given together with retention.maxAge');
  }
  const retention: Mutable<Retention> = {};
  if (maxBytes !== undefined) retention.maxBytes = maxBytes;
  if (maxAge !== undefined) retention.maxAge = maxAge;
  if (deletes) retention.deleteWhenEmpty = true;
  return retention;
}

/** Adds those of the two settings to `config` that are set. */
export function withLimits(
  config: Mutable<StreamConfig>,
  deletionDeadline: number | undefined,
  keyCompaction: KeyCompaction | undefined,
): StreamConfig {
  if (deletionDeadline !== undefined) config.deletionDeadline = deletionDeadline;
  if (keyCompaction !== undefined) config.keyCompaction = keyCompaction;
  return config;
}

/** Whether the engine treats both alike. It never looks at metadata. */
export function haveSameSettings(left: StreamConfig, right: StreamConfig): boolean {
  if (left.compression !== right.compression || left.cleanup !== right.cleanup) return false;
  if (!haveSameTimes(left.keyCompaction, right.keyCompaction)) return false;
  if (left.retention.maxAge !== right.retention.maxAge) return false;
  if (left.retention.deleteWhenEmpty !== right.retention.deleteWhenEmpty) return false;
  return left.retention.maxBytes === right.retention.maxBytes && left.deletionDeadline === right.deletionDeadline;
}

/** Whether it has the default settings, or those with LZ4, as hidden streams and those of earlier releases do. */
export function isPlain(config: StreamConfig): boolean {
  return haveSameSettings(config, STREAM_CONFIG_DEFAULT) || haveSameSettings(config, HIDDEN_STREAM_CONFIG);
}
