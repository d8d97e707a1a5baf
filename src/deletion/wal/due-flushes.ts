/**
 * Flushes a slot early when retention or compaction needs its records. Both see only segments, and under
 * `wal.flushInterval: 'auto'` a slot with over 1,000 streams waits longer than the usual 10 s for its flush, up to five
 * minutes. Only such slots are flushed early. The price is that one stream whose records are always needed soon, such
 * as a busy one with a short `maxAge`, makes its whole lane flush every 10 s.
 *
 * Two designs were rejected. Trimming unflushed records would take a manifest entry for each stream, and a second
 * implementation of every limit. Deriving the flush interval from the shortest time limit of any stream would cause
 * frequent flushes even while that stream is idle. It would also miss records that are due early because they were
 * appended with old timestamps.
 */
import { AUTO_INTERVAL_MIN, type FlushInterval, flushIntervalFor } from '../../append/seal-rule.ts';
import type { Background, Task } from '../../base/background.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import type { FlushReason } from '../../base/channels.ts';
import type { CompactionSettings } from '../../compaction/common/settings.ts';
import type { LocalCoordinator } from '../../coordinator/embedded-coordinator.ts';
import { TRIM_ABOVE } from '../../coordinator/oversized.ts';
import type { ConfiguredStream } from '../../coordinator/queries/due-queries.ts';
import type { Memtable } from '../../memtable/memtable.ts';
import { FRAME_FIELD } from '../../record/frame-format.ts';
import { frameTimestamps, readFrameHeader } from '../../record/frame-reader.ts';
import { FLUSH_PATIENCE } from './wal-erasure.ts';

/**
 * A time limit, such as `maxAge`, causes a flush only if it makes the records due within this time. Frequent flushes
 * make short runs, which retention can remove whole and on time, without reading them. Records that are needed later
 * gain nothing from that, because merges will have joined their runs by then.
 */
const SOON: number = 30 * 60_000;

/** The unflushed records of a lane. */
export interface WaitingLane {
  /** The index of each stream's unflushed frames. */
  readonly memtable: Memtable;
  readonly durableEnd: number;
  /** Asks the lane to seal its open slot. The lane does so once no earlier flush is pending. */
  seal(reason: FlushReason): void;
}

export interface DueFlushesHost {
  readonly background: Background;
  readonly manifest: Pick<LocalCoordinator, 'someConfigured'>;
  readonly flushInterval: FlushInterval;
  readonly compaction: CompactionSettings;
  lanes(): readonly WaitingLane[];
  flushAll(): Promise<void>;
}

export class DueFlushes {
  readonly task: Task;
  readonly #host: DueFlushesHost;
  readonly #compactsSoon: boolean;

  constructor(host: DueFlushesHost) {
    const { tombstoneRetention, minFirstGenerationAge, maxFirstGenerationAge } = host.compaction;
    this.#host = host;
    this.#compactsSoon = Math.min(tombstoneRetention, maxFirstGenerationAge) < SOON || minFirstGenerationAge < SOON / 2;
    this.task = host.background.task('flushes');
    this.task.every(AUTO_INTERVAL_MIN, async (signal) => {
      for (const lane of this.#waiting()) if ((await this.#isDue(lane)) && !signal.aborted) lane.seal('retention');
    });
  }

  /**
   * Runs before `compact()`. It flushes all lanes if one that `#waiting` returns has records that are due, and waits up
   * to `FLUSH_PATIENCE` for that. With `force`, any records in such a lane are due.
   */
  async catchUp(force: boolean): Promise<void> {
    const due = await Promise.all(this.#waiting().map(async (lane) => force || this.#isDue(lane)));
    if (this.task.signal.aborted || !due.includes(true)) return;
    // A failed flush stops the writer, which reports it.
    const flushed = this.#host.flushAll().catch(() => undefined);
    await finishesWithin(flushed, FLUSH_PATIENCE, this.#host.background.timers);
  }

  /** Returns the lanes that have so many unflushed streams that their flush interval is longer than the minimum. */
  #waiting(): WaitingLane[] {
    const intervalOf = (streams: number): number => flushIntervalFor(this.#host.flushInterval, streams);
    return this.#host.lanes().filter(({ memtable }) => intervalOf(memtable.streamCount) > intervalOf(0));
  }

  async #isDue(lane: WaitingLane): Promise<boolean> {
    const { manifest, background } = this.#host;
    // Until a truncation is flushed, it frees no space, and retention may not trim its stream.
    if (lane.memtable.hasTruncations()) return true;
    const now = background.clock.now();
    return manifest.someConfigured(lane.memtable.streamIds(), (stream) => this.#needsFlush(lane, stream, now));
  }

  #needsFlush(lane: WaitingLane, stream: ConfiguredStream, now: number): boolean {
    const { retention, cleanup, deletionDeadline = Infinity } = stream.config;
    const { maxAge = Infinity, maxBytes } = retention;
    const isKeyed = cleanup === 'compact';
    if (Math.min(maxAge, deletionDeadline) <= SOON || (isKeyed && this.#compactsSoon)) return true;
    if (isKeyed && (stream.config.keyCompaction?.maxLag ?? Infinity) <= SOON) return true;
    // Expiry, and the deadline for erasing a replaced value, count from timestamps. The application may have supplied
    // old ones, so the records can be due soon even under a long limit.
    const life = Math.min(maxAge, isKeyed ? deletionDeadline : Infinity);
    if (life < Infinity && oldestTimestamp(lane, stream, isKeyed && deletionDeadline < Infinity) + life <= now + SOON)
      return true;
    if (maxBytes === undefined) return false;
    const bytes = unflushedBytes(lane, stream);
    // The unflushed records are also flushed once they exceed a quarter of `maxBytes`, because they become one run.
    // Retention prefers to remove whole runs, and cuts one only when the stream exceeds `TRIM_ABOVE` times its limit.
    // With larger runs, it would often have to.
    return stream.userBytes + bytes > maxBytes || bytes > (TRIM_ABOVE - 1) * maxBytes;
  }
}

/**
 * Returns the oldest timestamp that matters among the stream's unflushed frames. For expiry that is the first frame's,
 * because records expire in order. With `ofAll`, every frame counts: any record may replace a key's value, whose
 * deletion deadline then counts from that record's timestamp.
 */
function oldestTimestamp(
  { memtable, durableEnd }: WaitingLane,
  { streamId }: ConfiguredStream,
  ofAll: boolean,
): number {
  let oldest = Infinity;
  memtable.visit(streamId, memtable.firstOffset(streamId) ?? 0, Infinity, durableEnd, (view, at) => {
    oldest = Math.min(oldest, frameTimestamps(view, at, readFrameHeader(view, at))?.first ?? Infinity);
    return ofAll;
  });
  return oldest;
}

function unflushedBytes({ memtable, durableEnd }: WaitingLane, { streamId }: ConfiguredStream): number {
  let bytes = 0;
  memtable.visit(streamId, 0, Infinity, durableEnd, (view, at) => {
    bytes += view.getUint32(at + FRAME_FIELD.userBytes, true);
    return true;
  });
  return bytes;
}
