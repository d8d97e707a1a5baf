/** Where each record of a batch lies: decoded once, shared by all batches cut from the same frames. */
export class RecordIndex {
  /** Of the frames, which begin at `start` of `memory`. */
  readonly view: DataView;
  readonly memory: ArrayBufferLike;
  readonly start: number;
  readonly fields: RecordFields;
  /** Whether any of the records has headers. */
  readonly hasHeaders: boolean;

  constructor(view: DataView, memory: ArrayBufferLike, start: number, fields: RecordFields, hasHeaders: boolean) {
    this.view = view;
    this.memory = memory;
    this.start = start;
    this.fields = fields;
    this.hasHeaders = hasHeaders;
  }
}

/** A row for each record. There may be rows of other batches before and after them. */
export interface RecordFields {
  /** Index of each record's header in the bytes. */
  readonly positions: Uint32Array;
  readonly offsets: Float64Array;
  readonly timestamps: Float64Array;
  readonly epochs: Uint32Array;
  readonly headerBytes: Uint8Array;
}

const BYTES_PER_RECORD = 25;

/** In one piece of memory: five would be five for the garbage collector to keep track of. */
function allocateFields(capacity: number): RecordFields {
  const memory = new ArrayBuffer(capacity * BYTES_PER_RECORD);
  return {
    offsets: new Float64Array(memory, 0, capacity),
    timestamps: new Float64Array(memory, capacity * 8, capacity),
    positions: new Uint32Array(memory, capacity * 16, capacity),
    epochs: new Uint32Array(memory, capacity * 20, capacity),
    headerBytes: new Uint8Array(memory, capacity * 24, capacity),
  };
}

/** Rows of `fields` from `first` on. */
export interface FieldRows {
  readonly fields: RecordFields;
  readonly first: number;
}

/** Hands out rows of one allocation after the other. */
class SharedRows {
  readonly capacity: number;
  #fields: RecordFields = allocateFields(0);
  #taken: number = 0;

  constructor(capacity: number) {
    this.capacity = capacity;
  }

  take(count: number): FieldRows {
    if (count > this.capacity / 4) return { fields: allocateFields(count), first: 0 };
    if (this.#taken + count > this.#fields.offsets.length) {
      this.#fields = allocateFields(this.capacity);
      this.#taken = 0;
    }
    this.#taken += count;
    return { fields: this.#fields, first: this.#taken - count };
  }
}

const FEW_ROWS: SharedRows = new SharedRows(64);
const MANY_ROWS: SharedRows = new SharedRows(1_024);

/**
 * Rows that are never used again. Allocating them costs more than filling a few, so batches of few records share an
 * allocation. It has under 2 KiB or at most half the size of each one's frames, which bounds what a batch keeps alive.
 */
export function takeRows(count: number, frameBytes: number): FieldRows {
  return (frameBytes < 2 * MANY_ROWS.capacity * BYTES_PER_RECORD ? FEW_ROWS : MANY_ROWS).take(count);
}

const NO_BODY = new Uint8Array(0);
const NO_FIELDS: RecordFields = allocateFields(0);
export const NO_RECORDS: RecordIndex = new RecordIndex(
  new DataView(NO_BODY.buffer),
  NO_BODY.buffer,
  0,
  NO_FIELDS,
  false,
);

/** What one batch is decoded into after the other: each overwrites the one before. */
export class BatchMemory {
  #body: Uint8Array = NO_BODY;
  #fields: RecordFields = NO_FIELDS;

  /** Room for `bytes` of frames. */
  body(bytes: number): Uint8Array {
    if (this.#body.length < bytes) this.#body = Buffer.allocUnsafeSlow(bytes);
    return this.#body;
  }

  fields(capacity: number): RecordFields {
    if (this.#fields.offsets.length < capacity) this.#fields = allocateFields(capacity);
    return this.#fields;
  }
}
