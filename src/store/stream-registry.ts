/**
 * Finds open streams by name and id without keeping them alive. The garbage collector decides when a stream is
 * released, so there is never a second state while anything can still reach the first.
 */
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

type Weak<Open> = { deref(): Open | undefined };

/** Makes weak references, and calls `collected` with the `token` of each some time after its stream is gone. */
export type Weakener<Open> = <Token>(collected: (token: Token) => void) => (open: Open, token: Token) => Weak<Open>;

function byCollector<Open extends Named, Token>(
  collected: (token: Token) => void,
): (open: Open, token: Token) => Weak<Open> {
  const finalization = new FinalizationRegistry(collected);
  return (open, token) => {
    finalization.register(open, token);
    return new WeakRef(open);
  };
}

/** The entries of the kept streams form a ring, in the order of their last use. */
class Entry<Open> {
  readonly name: string;
  readonly streamId: number;
  kept: Open | undefined;
  /** Made when the stream first leaves the ring. */
  weak: Weak<Open> | undefined;
  older: Entry<Open> = this;
  newer: Entry<Open> = this;

  constructor(name: string, streamId: number) {
    this.name = name;
    this.streamId = streamId;
  }
}

export class StreamRegistry<Open extends Named> {
  readonly #table = new StreamTable<Entry<Open>>(({ name }) => name);
  /** Lies between the newest entry and the oldest. */
  readonly #ring = new Entry<Open>('', 0);
  /** How many more streams can be kept. */
  #room: number;
  readonly #weaken: (open: Open, entry: Entry<Open>) => Weak<Open>;
  readonly #released: (streamId: number) => void;
  /** The collector reports all that it has found in one task, which may be hundreds of thousands. */
  readonly #collected: Entry<Open>[] = [];
  readonly #slicer = new Slicer();
  #cursor: Iterator<Named, undefined> | undefined;

  /** `released` is called once for a stream that was collected, before it can be added again. */
  constructor(kept: number, released: (streamId: number) => void, weakener: Weakener<Open> = byCollector) {
    this.#room = kept;
    this.#released = released;
    this.#weaken = weakener((entry: Entry<Open>) => {
      if (this.#collected.push(entry) === 1) void this.#releaseCollected();
    });
  }

  /** Streams that are open, or collected and not yet reported. */
  get size(): number {
    return this.#table.size;
  }

  /** The open stream of that name, which counts as recently used from now on. */
  use(name: string): Open | undefined {
    const entry = this.#table.named(name);
    if (entry === undefined) return undefined;
    const open = entry.kept ?? entry.weak?.deref();
    if (open === undefined) this.#release(entry);
    else this.#keep(entry, open);
    return open;
  }

  find(streamId: number): Open | undefined {
    const entry = this.#table.get(streamId);
    return entry?.kept ?? entry?.weak?.deref();
  }

  /** `use` has found none of its name. */
  add(open: Open): void {
    // A coordinator that was rolled back gives ids out again.
    this.remove(open);
    const entry = new Entry<Open>(open.name, open.streamId);
    this.#table.add(open.streamId, entry);
    this.#keep(entry, open);
  }

  remove({ streamId }: Named): void {
    const entry = this.#table.get(streamId);
    if (entry === undefined) return;
    this.#table.delete(entry);
    this.#unlink(entry);
  }

  /** For a closed store: forgets the streams that it keeps alive. */
  clear(): void {
    while (this.#ring.newer !== this.#ring) this.remove(this.#ring.newer);
  }

  recent(): Open[] {
    const recent: Open[] = [];
    for (
      let entry = this.#ring.older;
      entry.kept !== undefined && recent.length < RECENT_STREAMS;
      entry = entry.older
    ) {
      recent.push(entry.kept);
    }
    return recent;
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

  #keep(entry: Entry<Open>, open: Open): void {
    const ring = this.#ring;
    this.#unlink(entry);
    entry.kept = open;
    entry.older = ring.older;
    entry.newer = ring;
    ring.older = entry.older.newer = entry;
    if (--this.#room >= 0) return;
    const oldest = ring.newer;
    oldest.weak ??= this.#weaken(oldest.kept as Open, oldest);
    this.#unlink(oldest);
  }

  #unlink(entry: Entry<Open>): void {
    if (entry.kept === undefined) return;
    entry.older.newer = entry.newer;
    entry.newer.older = entry.older;
    entry.older = entry.newer = entry;
    entry.kept = undefined;
    this.#room += 1;
  }

  async #releaseCollected(): Promise<void> {
    for (const entry of this.#collected) {
      if (this.#table.get(entry.streamId) === entry) this.#release(entry);
      const pause = this.#slicer.spend(4);
      if (pause !== undefined) await pause;
    }
    this.#collected.length = 0;
  }

  #release(entry: Entry<Open>): void {
    this.#table.delete(entry);
    this.#released(entry.streamId);
  }
}
