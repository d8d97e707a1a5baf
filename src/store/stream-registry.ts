/**
 * Finds open streams by name and id without keeping them alive. The garbage collector decides when a stream is
 * released, so there is never a second state while anything can still reach the first.
 */
import { lru } from '../base/lru.ts';
import { Slicer } from '../base/slices.ts';
import { type Named, StreamTable } from '../base/stream-table.ts';

/** These stay open although nobody holds them: a program with fewer streams never depends on the collector. */
export const RECENT_STREAMS = 1_024;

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
  readonly #table = new StreamTable<WeakStream<Open>>();
  readonly #recent = lru<number, Open>(RECENT_STREAMS);
  readonly #weaken: (open: Open) => WeakStream<Open>;
  readonly #released: (streamId: number) => void;
  /** The collector reports all that it has found in one task, which may be hundreds of thousands. */
  readonly #collected: WeakStream<Open>[] = [];
  readonly #slicer = new Slicer();
  #cursor: Iterator<Named, undefined> | undefined;

  /** `released` is called once for a stream that was collected, before it can be added again. */
  constructor(released: (streamId: number) => void, weakener: Weakener<Open> = byCollector) {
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
    const weak = this.#table.named(name);
    if (weak === undefined) return undefined;
    const recent = this.#recent.get(weak.streamId);
    if (recent !== undefined) return recent;
    const open = weak.deref();
    if (open === undefined) this.#release(weak);
    else this.#recent.set(open.streamId, open);
    return open;
  }

  find(streamId: number): Open | undefined {
    return this.#recent.peek(streamId) ?? this.#table.get(streamId)?.deref();
  }

  /** `use` has found none of its name. */
  add(open: Open): void {
    // A coordinator that was rolled back gives ids out again.
    this.remove(open);
    this.#table.add(this.#weaken(open));
    this.#recent.set(open.streamId, open);
  }

  remove({ streamId }: Named): void {
    const weak = this.#table.get(streamId);
    if (weak !== undefined) this.#table.delete(weak);
    this.#recent.delete(streamId);
  }

  recent(): Iterable<Open> {
    return this.#recent.values();
  }

  /** Ids of the recently used streams and of up to `limit` more. Successive calls go round all streams. */
  nextIds(limit: number): number[] {
    const ids = new Set(this.#recent.keys());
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
