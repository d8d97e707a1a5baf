import type { ObjectWriter } from './object-store.ts';

/** Passes an object on to another writer, and keeps a copy unless it grows beyond `maxBytes`. */
export class CopyingWriter implements ObjectWriter {
  readonly copies: boolean;
  readonly #inner: ObjectWriter;
  readonly #maxBytes: number;
  readonly #pieces: Uint8Array[] = [];
  #bytes = 0;

  constructor(inner: ObjectWriter, maxBytes: number) {
    this.copies = inner.copies === true;
    this.#inner = inner;
    this.#maxBytes = maxBytes;
  }

  write(bytes: Uint8Array): Promise<void> {
    this.#bytes += bytes.length;
    if (this.#bytes <= this.#maxBytes) this.#pieces.push(new Uint8Array(bytes));
    else this.#pieces.length = 0;
    return this.#inner.write(bytes);
  }

  commit(): Promise<number> {
    return this.#inner.commit();
  }

  abort(): Promise<void> {
    return this.#inner.abort();
  }

  /** All that was written; `undefined` when that was too much. */
  copy(): Uint8Array | undefined {
    return this.#bytes <= this.#maxBytes ? Buffer.concat(this.#pieces) : undefined;
  }
}
