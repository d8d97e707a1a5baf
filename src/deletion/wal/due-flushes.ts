/**
 * Retention and compaction see only segments, and under `wal.flushInterval: 'auto'` a slot of many streams waits for
 * minutes. This ends the wait when they need its records. `docs/internals/decisions/flush.md` has the reasons.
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

/** Work that is due later finds merged runs, whenever they were flushed. */
const SOON: number = 30 * 60_000;

/** The unflushed records of a lane. */
export interface WaitingLane {
  readonly memtable: Memtable;
  readonly durableEnd: number;
  /** As `Sealer.ask`. */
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

  /** Before `compact()`. With `force`, all records are due. */
  async catchUp(force: boolean): Promise<void> {
    const due = await Promise.all(this.#waiting().map(async (lane) => force || this.#isDue(lane)));
    if (this.task.signal.aborted || !due.includes(true)) return;
    // A failed flush stops the writer, which reports it.
    const flushed = this.#host.flushAll().catch(() => undefined);
    await finishesWithin(flushed, FLUSH_PATIENCE, this.#host.background.timers);
  }

  /** The lanes whose streams lengthen the interval. */
  #waiting(): WaitingLane[] {
    const intervalOf = (streams: number): number => flushIntervalFor(this.#host.flushInterval, streams);
    return this.#host.lanes().filter(({ memtable }) => intervalOf(memtable.streamCount) > intervalOf(0));
  }

  async #isDue(lane: WaitingLane): Promise<boolean> {
    const { manifest, background } = this.#host;
    // Until its flush, a truncation frees nothing and keeps retention from its stream.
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
    // Both count from timestamps, which the caller may have given.
    const life = Math.min(maxAge, isKeyed ? deletionDeadline : Infinity);
    if (life < Infinity && oldestTimestamp(lane, stream, isKeyed && deletionDeadline < Infinity) + life <= now + SOON)
      return true;
    if (maxBytes === undefined) return false;
    const bytes = unflushedBytes(lane, stream);
    // The run of a flush goes only as a whole, so the stream will exceed its limit by that much.
    return stream.userBytes + bytes > maxBytes || bytes > (TRIM_ABOVE - 1) * maxBytes;
  }
}

/** No record expires before those in front of it, so the first frame will do. Any may replace a key: `ofAll`. */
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
