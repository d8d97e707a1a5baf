/**
 * Finds open streams by name and id without keeping them alive. The garbage collector decides when a stream is
 * released, so there is never a second state while anything can still reach the first.
 */
import type { LRUCache } from 'lru-cache';
import { lru } from '../base/lru.ts';
import { Slicer } from '../base/slices.ts';
import { type Named, StreamTable } from '../base/stream-table.ts';
import { KIB } from '../limits/limits.ts';

/** At least these stay open although nobody holds them, and periodic work looks at no more. */
export const RECENT_STREAMS = 1_024;
const KEPT_STREAMS_MAX = 32_768;
/** Of the heap for each stream that is kept open: 32 times what one with consumers takes. */
const KEPT_HEAP_BYTES: number = 64 * KIB;

/** How many streams stay open in a heap of that size. A program with fewer never depends on the collector. */
export function keptStreams(heapBytes: number): number {
  return Math.max(RECENT_STREAMS, Math.min(KEPT_STREAMS_MAX, Math.floor(heapBytes / KEPT_HEAP_BYTES)));
}

/** A weak reference that still knows its stream's name and id when that is gone. */
export interface WeakStream<Open> extends Named {
  deref(): Open | undefined;
}

/** Makes weak references, and calls `collected` with each some time after its stream is gone. */
export type Weakener<Open> = (collected: (weak: WeakStream<Open>) => void) => (open: Open) => WeakStream<Open>;

class NamedRef<Open extends Named> extends WeakRef<Open> {
  readonly name: string;
  readonly streamId: number;

  constructor(open: Open) {
    super(open);
    this.name = open.name;
    this.streamId = open.streamId;
  }
}

function byCollector<Open extends Named>(collected: (weak: WeakStream<Open>) => void): (open: Open) => NamedRef<Open> {
  const finalization = new FinalizationRegistry(collected);
  return (open) => {
    const weak = new NamedRef(open);
    finalization.register(open, weak);
    return weak;
  };
}

export class StreamRegistry<Open extends Named> {
  readonly #table = new StreamTable<WeakStream<Open>>(({ name }) => name);
  readonly #recent: LRUCache<string, Open>;
  readonly #weaken: (open: Open) => WeakStream<Open>;
  readonly #released: (streamId: number) => void;
  /** The collector reports all that it has found in one task, which may be hundreds of thousands. */
  readonly #collected: WeakStream<Open>[] = [];
  readonly #slicer = new Slicer();
  #cursor: Iterator<Named, undefined> | undefined;

  /** `released` is called once for a stream that was collected, before it can be added again. */
  constructor(kept: number, released: (streamId: number) => void, weakener: Weakener<Open> = byCollector) {
    this.#recent = lru(kept);
    this.#released = released;
    this.#weaken = weakener((weak) => {
      if (this.#collected.push(weak) === 1) void this.#releaseCollected();
    });
  }

  /** Streams that are open, or collected and not yet reported. */
  get size(): number {
    return this.#table.size;
  }

  /** The open stream of that name, which counts as recently used from now on. */
  use(name: string): Open | undefined {
    const recent = this.#recent.get(name);
    if (recent !== undefined) return recent;
    const weak = this.#table.named(name);
    if (weak === undefined) return undefined;
    const open = weak.deref();
    if (open === undefined) this.#release(weak);
    else this.#recent.set(open.name, open);
    return open;
  }

  find(streamId: number): Open | undefined {
    const weak = this.#table.get(streamId);
    return weak && (this.#recent.peek(weak.name) ?? weak.deref());
  }

  /** `use` has found none of its name. */
  add(open: Open): void {
    // A coordinator that was rolled back gives ids out again.
    this.remove(open);
    this.#table.add(open.streamId, this.#weaken(open));
    this.#recent.set(open.name, open);
  }

  remove({ streamId }: Named): void {
    const weak = this.#table.get(streamId);
    if (weak === undefined) return;
    this.#table.delete(weak);
    this.#recent.delete(weak.name);
  }

  *recent(): Iterable<Open> {
    let left = RECENT_STREAMS;
    for (const open of this.#recent.values()) {
      yield open;
      if (--left === 0) return;
    }
  }

  /** Ids of the recently used streams and of up to `limit` more. Successive calls go round all streams. */
  nextIds(limit: number): number[] {
    const ids = new Set(Array.from(this.recent(), ({ streamId }) => streamId));
    for (let left = Math.min(limit, this.size); left > 0;) {
      const { value } = (this.#cursor ??= this.#table.values()).next();
      if (value === undefined) this.#cursor = undefined;
      else {
        ids.add(value.streamId);
        left -= 1;
      }
    }
    return [...ids];
  }

  async #releaseCollected(): Promise<void> {
    for (const weak of this.#collected) {
      if (this.#table.get(weak.streamId) === weak) this.#release(weak);
      const pause = this.#slicer.spend(4);
      if (pause !== undefined) await pause;
    }
    this.#collected.length = 0;
  }

  #release(weak: WeakStream<Open>): void {
    this.remove(weak);
    this.#released(weak.streamId);
  }
}
