/** Fetches the runs that a reader is about to reach side by side, where each request is a round trip. */
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { ObjectStore } from '../object/object-store.ts';

/** How far one reader looks ahead. */
export const WINDOW_RUNS = 32;
export const WINDOW_BYTES: number = 4 * MIB;
/** Under way for all readers of a store. Beyond it, each reads only the run that it has reached. */
export const FETCHES_MAX = 128;
/** Larger runs are streamed. */
const RUN_BYTES_MAX: number = MIB;
/** The same for the first run, of which the reader may want only a part. */
const FIRST_RUN_BYTES_MAX: number = 128 * KIB;

/** The fetches of a store. Readers of the same run share its bytes, so none may change them or hand them out. */
export class RunFetches {
  readonly #objects: Pick<ObjectStore, 'read'>;
  readonly #underWay = new Map<string, Promise<Uint8Array>>();

  constructor(objects: Pick<ObjectStore, 'read'>) {
    this.#objects = objects;
  }

  /** `undefined` when too many are under way. */
  start(run: FoundRun): Promise<Uint8Array> | undefined {
    const name = nameOf(run);
    const joined = this.#underWay.get(name);
    if (joined !== undefined || this.#underWay.size >= FETCHES_MAX) return joined;
    const fetch = this.#objects.read(run.objectKey, run.byteOffset, run.byteLength);
    const end = (): boolean => this.#underWay.delete(name);
    this.#underWay.set(name, fetch);
    fetch.then(end, end);
    return fetch;
  }
}

/** The records that a reader wants: at most `limit` of those in [`from`, `to`). */
export interface WantedRecords {
  readonly from: number;
  readonly to: number;
  readonly limit: number;
}

/** One reader's window over the runs of one lookup, which are in the order of reading. */
export class Prefetch {
  readonly #fetches: RunFetches;
  readonly #runs: FoundRun[] = [];
  /** By index in `#runs`. */
  readonly #held = new Map<number, Promise<Uint8Array>>();
  /** Runs below this index have had their turn to be fetched. */
  #next = 0;

  constructor(fetches: RunFetches, runs: readonly FoundRun[], { from, to, limit }: WantedRecords) {
    this.#fetches = fetches;
    let records = 0;
    for (const run of runs) {
      if (records >= limit || run.firstOffset >= to || run.endOffset <= from) break;
      this.#runs.push(run);
      records += Math.min(run.records, Math.min(to, run.endOffset) - Math.max(from, run.firstOffset));
    }
  }

  /** Moves the window to `run` and returns all its bytes; `undefined` when the reader has to read them itself. */
  take({ objectKey, byteOffset }: FoundRun): Promise<Uint8Array> | undefined {
    const index = this.#runs.findIndex((run) => run.byteOffset === byteOffset && run.objectKey === objectKey);
    if (index === -1) return undefined;
    this.#fill(index);
    const bytes = this.#held.get(index);
    for (const held of this.#held.keys()) if (held <= index) this.#held.delete(held);
    return bytes;
  }

  #fill(first: number): void {
    const end = Math.min(this.#runs.length, first + WINDOW_RUNS);
    for (let index = first, bytes = 0; index < end; index += 1) {
      const run = this.#runs[index] as FoundRun;
      bytes += run.byteLength;
      if (bytes > WINDOW_BYTES) return;
      if (index < this.#next || run.byteLength > (index === 0 ? FIRST_RUN_BYTES_MAX : RUN_BYTES_MAX)) continue;
      const fetch = this.#fetches.start(run);
      if (fetch === undefined) return;
      this.#held.set(index, fetch);
      this.#next = index + 1;
      // An outage may be over by the time that the reader gets there.
      fetch.catch(() => this.#held.delete(index));
    }
  }
}

function nameOf({ objectKey, byteOffset }: FoundRun): string {
  return `${objectKey}:${byteOffset}`;
}
