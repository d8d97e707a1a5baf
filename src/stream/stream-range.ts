/** Where a stream starts and ends, without the counting that `info` does. */
import { onAbort } from '../base/abort-listeners.ts';
import { type FoundRuns, ONE_RUN } from '../coordinator/coordinator.ts';
import { NOTHING_STORED } from '../read/cursor.ts';
import { Follower } from '../read/followers.ts';
import { type Sighting, sightingOf, type Watched } from '../read/watcher.ts';
import type { StreamContext } from './context.ts';
import type { Stream } from './stream.ts';

const RUNS_AT_ONCE = { maxRuns: 1_024, maxBytes: Infinity };

/** The numbers are those of `StreamInfo`. */
export interface StreamRange {
  readonly firstOffset: number;
  readonly durableOffset: number;
  readonly nextOffset: number;
  readonly epoch: number;
  /** Only for the engine: it spares a `RangeRead` the lookup. */
  readonly storedRuns: FoundRuns;
}

/**
 * Never older than the call. On a shared store, concurrent calls share a query. A standby that has yet to replay
 * `position` reports an outage instead of an older end.
 */
export async function rangeOf(stream: Stream, position: number = 0): Promise<StreamRange> {
  for (;;) {
    const { context, state } = stream.readParts();
    const { tail, watcher, coordinator } = context;
    // Memory first: a flush may empty it after the coordinator has answered.
    const inMemory = tail.durableNextOffset(state.streamId, NOTHING_STORED);
    const { epoch } = tail.assignedEnd(state);
    const stored = await (watcher?.lookups ?? coordinator).findRuns(state.streamId, position, ONE_RUN);
    const durableOffset = Math.max(inMemory, tail.durableNextOffset(state.streamId, stored));
    const assigned = tail.assignedEnd(state);
    if (assigned.epoch !== epoch) continue;
    state.committedEnd = Math.max(state.committedEnd, durableOffset);
    const nextOffset = Math.max(durableOffset, assigned.nextOffset);
    const { firstOffset } = stored;
    return { firstOffset, durableOffset, nextOffset, epoch: Math.max(epoch, stored.epoch), storedRuns: stored };
  }
}

/** The offset behind the last committed record. Unlike `rangeOf`, it never waits for the lookups of other streams. */
export async function committedEndOf(stream: Stream): Promise<number> {
  const { coordinator } = stream.readParts().context;
  return (await coordinator.findRuns(stream.streamId, 0, ONE_RUN)).nextOffset;
}

/** Whether a read could begin now. It cannot once the stream is deleted or its store is closed. */
export function isReadable(stream: Stream): boolean {
  try {
    stream.checkReadable();
    return true;
  } catch {
    return false;
  }
}

/** Calls `changed` when a stream has grown, was trimmed or truncated, or can no longer be read, whoever caused it. */
export class RangeWatch extends Follower implements Watched {
  readonly streamId: number;
  seen: Sighting | undefined;
  readonly stream: Stream;
  readonly #context: StreamContext;
  readonly #changed: () => void;
  readonly #unfollow: () => void;
  readonly #forgetClosing: () => void;

  /** `changed` runs in the middle of the engine's work, so it must only take note. */
  constructor(stream: Stream, changed: () => void) {
    super();
    this.streamId = stream.streamId;
    this.stream = stream;
    this.#context = stream.readParts().context;
    this.#changed = changed;
    this.#unfollow = this.#context.follow(this.streamId, this);
    this.#forgetClosing = onAbort(this.#context.closing, changed);
    this.#context.watcher?.add(this);
  }

  /** Rises whenever this process may have removed records of the stream. */
  get removals(): number {
    const { removals, tail } = this.#context;
    return removals.own + tail.unflushed.truncations(this.streamId, Infinity).count;
  }

  /** As `rangeOf`. The changes of other processes are noticed from the first answer on. */
  async range(position: number): Promise<StreamRange> {
    const { watcher, removals } = this.#context;
    const { own } = removals;
    const range = await rangeOf(this.stream, position);
    this.seen = watcher && sightingOf({ streamId: this.streamId, fromOffset: position }, range.storedRuns, own);
    return range;
  }

  override wake(): void {
    this.#changed();
  }

  tell(news: Sighting): void {
    this.seen = news;
    this.#changed();
  }

  doubt(): void {
    this.#changed();
  }

  close(): void {
    this.#unfollow();
    this.#forgetClosing();
    this.#context.watcher?.leave(this);
  }
}

/**
 * The largest timestamp of a stream, whose timestamps may come in any order. `-Infinity` without a durable record.
 * Throws `ERR_MILLRACE_OFFSET_OUT_OF_RANGE` if records are removed meanwhile. The coordinator knows it of whole runs.
 * Only unflushed records, and runs that have lost some, are read.
 */
export async function newestTimestampOf(stream: Stream, signal: AbortSignal): Promise<number> {
  const { firstOffset, durableOffset } = await rangeOf(stream);
  const { coordinator, tail } = stream.readParts().context;
  const unknown: { from: number; to: number; atMost: number }[] = [];
  let max = -Infinity;
  let from = firstOffset;
  for (let before = -1; from > before && from < durableOffset;) {
    before = from;
    const { runs, epoch } = await coordinator.findRuns(stream.streamId, from, RUNS_AT_ONCE);
    for (const run of runs) {
      const to = Math.min(run.endOffset, tail.unflushed.voidFrom(stream.streamId, epoch));
      if (to <= from) break;
      if (run.firstOffset < from || run.nextOffset > to) unknown.push({ from, to, atMost: run.lastTimestamp });
      else if (run.records > 0) max = Math.max(max, run.lastTimestamp);
      from = to;
    }
  }
  if (from < durableOffset) unknown.push({ from, to: durableOffset, atMost: Infinity });
  for (const span of unknown.reverse()) {
    if (span.atMost <= max) continue;
    for await (const batch of stream.readBatches({ from: span.from, reuse: true, signal })) {
      for (const cursor = batch.cursor(); cursor.next();) max = Math.max(max, cursor.timestamp);
      if (batch.nextOffset >= span.to) break;
    }
  }
  return max;
}
