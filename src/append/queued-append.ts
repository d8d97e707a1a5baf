/**
 * A single append, without a publisher or an abort signal, that waits for room in the ring. When flushes are the
 * bottleneck, every append waits, so each must be cheap: it is one object, without closures. It also shares the times
 * of its `Tick` with other appends, because V8 would allocate a heap object for each time that an append stored itself.
 */
import type { WritableStreamState } from './frame-appender.ts';
import type { StagingChunk, StagingCursor } from './staging-arena.ts';
import { Waiting } from './turn-queue.ts';

/** The times at which a tick made its first append. */
export interface Tick {
  /** The time on the wall clock. */
  readonly now: number;
  /** The time on the monotonic clock. */
  readonly start: number;
}

/** The steps that the lane carries out for a queued append. */
export interface QueuedAppendLane {
  /** Writes the record into the ring. Returns false if the ring is full. */
  place(append: QueuedAppend): boolean;
  /** Called when the record has been written at `offset`. Arranges for its promise to settle when it is durable. */
  placed(append: QueuedAppend, offset: number): void;
}

export class QueuedAppend extends Waiting implements StagingCursor {
  readonly stream: WritableStreamState;
  chunk: StagingChunk;
  at: number;
  /** The caller's timestamp. If there is none, the record gets `tick.now`. */
  readonly timestamp: number | undefined;
  /** The tick in which the append was called. */
  readonly tick: Tick;
  readonly #lane: QueuedAppendLane;
  #offset = 0;

  constructor(
    lane: QueuedAppendLane,
    bytes: number,
    stream: WritableStreamState,
    tail: StagingChunk,
    timestamp: number | undefined,
    tick: Tick,
  ) {
    super(bytes);
    this.#lane = lane;
    this.stream = stream;
    this.chunk = tail;
    this.at = tail.end;
    this.timestamp = timestamp;
    this.tick = tick;
  }

  place(): boolean {
    this.#offset = this.stream.nextOffset;
    return this.#lane.place(this);
  }

  recordsOf(stream: object): number {
    return stream === this.stream ? 1 : 0;
  }

  placed(): void {
    this.#lane.placed(this, this.#offset);
  }
}
