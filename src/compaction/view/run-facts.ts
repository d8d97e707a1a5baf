/** Sums up the live runs of one object into facts for the planners. Pure. */
import type { ConfigLookup } from '../../coordinator/configs.ts';
import type { FoundRun, ObjectDescription } from '../../coordinator/coordinator.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { NumberRows } from './number-rows.ts';
import { datedRun } from '../common/key-lag.ts';
import { classOf, keyedClass } from '../common/stream-class.ts';
import { StreamParts } from './stream-parts.ts';
import { cleanBytesOf } from '../common/sizes.ts';
import type { ObjectFacts } from './view.ts';

export interface RunFacts extends Pick<ObjectFacts, 'cleanBytes' | 'className' | 'keyedParts' | 'streamIds'> {
  /** The number of chunks, not counting the first of each run. */
  readonly extraChunks: number;
  /** Whether one of its streams has the compression `zstd`. */
  readonly hasZstd: boolean;
  /**
   * The ids of the streams that have a tracking snapshot in the object, ascending. They are known whenever `streamIds`
   * are.
   */
  readonly snapshotIds: Uint32Array | undefined;
}

/** Sums runs up by class and, for keyed streams, by stream. */
export class RunSums {
  readonly #classes = new Map<string, number>();
  readonly #keyedParts = new StreamParts();
  readonly #streamIds = new NumberRows();
  readonly #snapshotIds = new NumberRows();
  #lastStreamId = 0;
  /**
   * The keyed stream whose runs are being added. Its class depends on the bytes of all its runs, so it is counted only
   * after the last of them.
   */
  #keyed: { readonly streamId: number; readonly className: string; bytes: number } | undefined;
  #runs = 0;
  #bytes = 0;
  #chunks = 0;
  #hasZstd = false;

  /** Adds runs, which must come in their order within the segment. */
  add(runs: readonly FoundRun[], configs: ConfigLookup, expiryBucket: number, committedAt: number): this {
    this.#runs += runs.length;
    for (const run of runs) {
      this.#bytes += run.byteLength;
      this.#chunks += run.chunks;
      if (run.streamId !== this.#lastStreamId) this.#streamIds.add(run.streamId);
      if (run.trackingSnapshot) this.#snapshotIds.add(run.streamId);
      this.#lastStreamId = run.streamId;
      const config = configs.get(run.streamId);
      if (config === undefined) continue;
      this.#hasZstd ||= config.compression === 'zstd';
      const className = classOf(config, run.lastTimestamp, expiryBucket);
      if (config.cleanup !== 'compact') {
        this.#count(className, run.byteLength);
        continue;
      }
      const dated = config.keyCompaction?.minLag === undefined ? run : datedRun(run, committedAt);
      this.#keyedParts.add(
        dated,
        config.deletionDeadline,
        config.retention.maxBytes !== undefined,
        config.keyCompaction,
      );
      if (this.#keyed?.streamId !== run.streamId) this.#countKeyed();
      (this.#keyed ??= { streamId: run.streamId, className, bytes: 0 }).bytes += run.byteLength;
    }
    return this;
  }

  #count(className: string, bytes: number): void {
    this.#classes.set(className, (this.#classes.get(className) ?? 0) + bytes);
  }

  #countKeyed(): void {
    if (this.#keyed === undefined) return;
    const { className, streamId, bytes } = this.#keyed;
    this.#count(keyedClass(className, streamId, bytes), bytes);
    this.#keyed = undefined;
  }

  facts(): RunFacts {
    this.#countKeyed();
    const [largest] = [...this.#classes].sort(([, left], [, right]) => right - left);
    return {
      cleanBytes: cleanBytesOf(this.#bytes, this.#runs, this.#chunks),
      extraChunks: this.#chunks - this.#runs,
      hasZstd: this.#hasZstd,
      className: largest?.[0] ?? '',
      keyedParts: this.#keyedParts,
      streamIds: this.#streamIds.toUint32Array(),
      snapshotIds: this.#snapshotIds.toUint32Array(),
    };
  }
}

/**
 * Returns an object's facts without reading its runs, or `undefined` if that is not possible. It is possible if all
 * streams have the same config and are not keyed, all runs fall into one class, and the live runs would fill the object
 * even with only one chunk each, so that a rewrite would free nothing. That is typical of objects with very many small
 * streams.
 */
export function evidentFacts(
  { bytes, liveBytes, liveRuns, liveTrackingBytes, firstTimestamp, lastTimestamp }: ObjectDescription,
  shared: StreamConfig | undefined,
  expiryBucket: number,
): RunFacts | undefined {
  if (shared === undefined || shared.cleanup === 'compact') return undefined;
  const className = classOf(shared, lastTimestamp, expiryBucket);
  // All runs have one class if the earliest and the latest timestamp do. A run that holds only tracking has no records,
  // and is classified as if its timestamp were 0, so that is the earliest if the object has tracking.
  if (className !== classOf(shared, liveTrackingBytes > 0 ? 0 : firstTimestamp, expiryBucket)) return undefined;
  if (cleanBytesOf(liveBytes, liveRuns, liveRuns) !== bytes) return undefined;
  return {
    cleanBytes: bytes,
    extraChunks: 0,
    hasZstd: shared.compression === 'zstd',
    className,
    keyedParts: new StreamParts(),
    streamIds: undefined,
    snapshotIds: undefined,
  };
}
