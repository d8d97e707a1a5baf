/** Records as lines, a batch at a time. A record that the kernel is not sure of goes to the code that makes strings. */
import { flat } from '../base/write-text.ts';
import { type TextMemory, textMemory } from '../codec/text-memory.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { RecordCursor } from '../record/record-cursor.ts';

const LINE_FORM = { read: 0, request: 1, exported: 2 } as const;
/** What a value is to an export. */
export const KIND = { nothing: 0, text: 1, binary: 2, json: 3, other: 4 } as const;

/** Makes the line of a record, with its LF, as the kernel would. */
type LineOf = (index: number) => Buffer;

export function linesOf(batch: RecordBatch, form: keyof typeof LINE_FORM, lineOf: LineOf): Buffer {
  const parts: Buffer[] = [];
  writeLines(batch, form, lineOf, (part, isLasting) => parts.push(isLasting ? part : Buffer.from(part)));
  return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
}

/** A part lasts only for the call of `write`, unless it is of `lineOf`. The lines of an export begin with `prefix`. */
export function writeLines(
  batch: RecordBatch,
  form: keyof typeof LINE_FORM,
  lineOf: LineOf,
  write: (part: Buffer, isLasting: boolean) => void,
  prefix: string = '',
): void {
  inRows(
    batch,
    (memory, first, count) => {
      const prefixBytes = memory.names.write(flat(prefix));
      for (let row = 0; row < count;) {
        const end = memory.kernel.format(LINE_FORM[form], row, count, prefixBytes);
        write(end === row ? lineOf(first + row) : memory.written, end === row);
        row = Math.max(end, row + 1);
      }
    },
    (index) => write(lineOf(index), true),
  );
}

/** The kind of each record's value. Above `json`, an export changes its JSON, or the kernel has not seen it. */
export function valueKinds(batch: RecordBatch): Uint8Array {
  const kinds = new Uint8Array(batch.length);
  inRows(
    batch,
    (memory, first, count) => {
      memory.kernel.classify(count);
      memory.valueKinds.copy(kinds, first, 0, count);
    },
    (index) => (kinds[index] = KIND.other),
  );
  return kinds;
}

/**
 * Goes through the records in order. `loaded` is called with as many at once as fit the kernel's rows and input, and
 * `left` with the index of each record that does not.
 */
function inRows(
  batch: RecordBatch,
  loaded: (memory: TextMemory, first: number, count: number) => void,
  left: (index: number) => void,
): void {
  const memory = textMemory();
  const cursor = batch.cursor();
  cursor.next();
  for (let first = 0; first < batch.length;) {
    const count = memory === undefined ? 0 : loadRows(memory, cursor, batch.length - first);
    if (memory !== undefined && count > 0) loaded(memory, first, count);
    else {
      left(first);
      cursor.next();
    }
    first += Math.max(1, count);
  }
}

/** Takes up to `most` records from the cursor's on, which may go backwards. Returns how many. */
function loadRows(memory: TextMemory, cursor: RecordCursor, most: number): number {
  const { input, offsets, times, keyStarts, keyLengths, valueStarts, valueLengths, headerCounts } = memory;
  let start = cursor.keyAt;
  let end = start;
  let count = 0;
  for (; count < most && count < offsets.length; count += 1, cursor.next()) {
    const { keyAt, valueAt, valueBytes } = cursor;
    const low = Math.min(start, keyAt);
    const high = Math.max(end, valueAt + Math.max(0, valueBytes));
    if (high - low > input.length) break;
    start = low;
    end = high;
    offsets[count] = cursor.offset;
    times[count] = cursor.timestamp;
    keyStarts[count] = keyAt;
    keyLengths[count] = cursor.keyBytes;
    valueStarts[count] = valueAt;
    valueLengths[count] = valueBytes;
    headerCounts[count] = cursor.headerCount;
  }
  cursor.bytes.copy(input, 0, start, end);
  memory.kernel.loaded_rows(count, start);
  memory.inputVersion += 1;
  return count;
}
