/**
 * Finds open streams by name and id without keeping them alive. The garbage collector decides when a stream is
 * released, so there is never a second state while anything can still reach the first.
 */
import { lru } from '../base/lru.ts';

/** These stay open although nobody holds them: a program with fewer streams never depends on the collector. */
export const RECENT_STREAMS = 1_024;

interface Named {
  readonly name: string;
  readonly streamId: number;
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
  readonly #byName = new Map<string, WeakStream<Open>>();
  readonly #byId = new Map<number, WeakStream<Open>>();
  readonly #recent = lru<number, Open>(RECENT_STREAMS);
  readonly #weaken: (open: Open) => WeakStream<Open>;
  readonly #released: (streamId: number) => void;
  #cursor: Iterator<number, undefined> | undefined;

  /** `released` is called once for a stream that was collected, before it can be added again. */
  constructor(released: (streamId: number) => void, weakener: Weakener<Open> = byCollector) {
    this.#released = released;
    this.#weaken = weakener((weak) => {
      if (this.#byName.get(weak.name) === weak) this.#release(weak);
    });
  }

  /** Streams that are open, or collected and not yet reported. */
  get size(): number {
    return this.#byId.size;
  }

  /** The open stream of that name, which counts as recently used from now on. */
  use(name: string): Open | undefined {
    const weak = this.#byName.get(name);
    if (weak === undefined) return undefined;
    const recent = this.#recent.get(weak.streamId);
    if (recent !== undefined) return recent;
    const open = weak.deref();
    if (open === undefined) this.#release(weak);
    else this.#recent.set(open.streamId, open);
    return open;
  }

  find(streamId: number): Open | undefined {
    return this.#recent.peek(streamId) ?? this.#byId.get(streamId)?.deref();
  }

  /** `use` has found none of its name. */
  add(open: Open): void {
    const weak = this.#weaken(open);
    this.#byName.set(open.name, weak);
    this.#byId.set(open.streamId, weak);
    this.#recent.set(open.streamId, open);
  }

  remove({ name, streamId }: Named): void {
    this.#byName.delete(name);
    this.#byId.delete(streamId);
    this.#recent.delete(streamId);
  }

  recent(): Iterable<Open> {
    return this.#recent.values();
  }

  /** Ids of the recently used streams and of up to `limit` more. Successive calls go round all streams. */
  nextIds(limit: number): number[] {
    const ids = new Set(this.#recent.keys());
    for (let left = Math.min(limit, this.size); left > 0;) {
      const { value } = (this.#cursor ??= this.#byId.keys()).next();
      if (value === undefined) this.#cursor = undefined;
      else {
        ids.add(value);
        left -= 1;
      }
    }
    return [...ids];
  }

  #release(weak: WeakStream<Open>): void {
    this.remove(weak);
    this.#released(weak.streamId);
  }
}
