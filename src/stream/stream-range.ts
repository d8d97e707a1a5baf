/** Where a stream starts and ends, without the counting that `info` does. */
import { onAbort } from '../base/abort-listeners.ts';
import { type FoundRuns, ONE_RUN } from '../coordinator/coordinator.ts';
import { NOTHING_STORED } from '../read/cursor.ts';
import { Follower } from '../read/followers.ts';
import { type Sighting, sightingOf } from '../read/watch.ts';
import type { Watched } from '../read/watcher.ts';
import type { StreamContext } from './context.ts';
import type { Stream } from './stream.ts';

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
