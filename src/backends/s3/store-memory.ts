/** What all threads of one store know about its bucket. A thread that starts late must not learn it all again. */

// The buffer may come from the `s3()` of another release, so cells must not move, and none can be added.
const ACCEPTED = 0;
const FIRST_LIMIT = 1;
/** Bodies by their number of bits beyond the small ones. The last class begins at 1 GiB. */
const SIZE_CLASSES = 18;
/** Bodies below 16 KiB are as good as none. */
const SMALL_BITS = 14;
const SILENT = FIRST_LIMIT + SIZE_CLASSES;
const FIRST_FACT = SILENT + 1;
const FACTS = ['hasListed', 'hasRead', 'hasWritten', 'isDirectoryBucket'] as const;

type Fact = (typeof FACTS)[number];

export function allocateStoreMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer((FIRST_FACT + FACTS.length) * Int32Array.BYTES_PER_ELEMENT);
}

export class StoreMemory {
  readonly #cells: Int32Array;

  constructor(buffer: SharedArrayBuffer = allocateStoreMemory()) {
    this.#cells = new Int32Array(buffer);
  }

  /** Whether the server has ever accepted the store's credentials. */
  get wasAccepted(): boolean {
    return Atomics.load(this.#cells, ACCEPTED) === 1;
  }

  accepted(): void {
    Atomics.store(this.#cells, ACCEPTED, 1);
  }

  /** Whether an upload has timed out after a long wait, and no request has succeeded since. */
  get isSilent(): boolean {
    return Atomics.load(this.#cells, SILENT) === 1;
  }

  set isSilent(isSilent: boolean) {
    Atomics.store(this.#cells, SILENT, isSilent ? 1 : 0);
  }

  /** Whether the endpoint has done what only a bucket does. A web site may accept any request. */
  get isBucket(): boolean {
    return this.knows('hasListed') || this.knows('hasRead') || this.knows('hasWritten');
  }

  knows(fact: Fact): boolean {
    return Atomics.load(this.#cells, FIRST_FACT + FACTS.indexOf(fact)) === 1;
  }

  learn(fact: Fact): void {
    Atomics.store(this.#cells, FIRST_FACT + FACTS.indexOf(fact), 1);
  }

  /** Milliseconds of silence allowed to requests that send about this much; `undefined` before the first. */
  limitOf(bytes: number): number | undefined {
    const limit = Atomics.load(this.#cells, cellOf(bytes));
    return limit === 0 ? undefined : limit;
  }

  setLimit(bytes: number, limit: number): void {
    Atomics.store(this.#cells, cellOf(bytes), Math.ceil(limit));
  }
}

function cellOf(bytes: number): number {
  return FIRST_LIMIT + Math.min(SIZE_CLASSES - 1, 32 - Math.clz32(bytes >>> SMALL_BITS));
}
