/** Records as lines, a batch at a time. A record that the kernel is not sure of goes to the code that makes strings. */
import { type TextMemory, textMemory } from '../codec/text-memory.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { RecordCursor } from '../record/record-cursor.ts';

const LINE_FORM = { read: 0, request: 1, exported: 2 } as const;
/** What a key or a value is to an export. A key is never `json`. */
export const KIND = { nothing: 0, text: 1, binary: 2, json: 3 } as const;

type Bytes = Uint8Array | null;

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
      const prefixBytes = memory.names.write(prefix);
      for (let row = 0; row < count;) {
        const end = memory.kernel.format(LINE_FORM[form], row, count, prefixBytes);
        write(end === row ? lineOf(first + row) : memory.written, end === row);
        row = Math.max(end, row + 1);
      }
    },
    (index) => write(lineOf(index), true),
  );
}

/**
 * Calls `plain` for each record with a copy of its key and of its value, and their kinds. For one whose JSON an export
 * would change, it calls `other`. Returns the bytes that the copies keep in memory.
 */
export function classified(
  batch: RecordBatch,
  plain: (index: number, key: Bytes, keyKind: number, value: Bytes, valueKind: number) => void,
  other: (index: number) => void,
): number {
  let copiedBytes = 0;
  inRows(
    batch,
    (
      { kernel, input, keyStarts, keyLengths, keyKinds, valueStarts, valueLengths, valueKinds },
      first,
      count,
      bytes,
    ) => {
      kernel.classify(count);
      const { buffer } = new Uint8Array(input.subarray(0, bytes));
      copiedBytes += bytes;
      const part = (start = 0, length = 0): Bytes => (length < 0 ? null : new Uint8Array(buffer, start, length));
      for (let row = 0; row < count; row += 1) {
        const kind = valueKinds[row] as number;
        const key = part(keyStarts[row], keyLengths[row]);
        if (kind > KIND.json) other(first + row);
        else plain(first + row, key, keyKinds[row] as number, part(valueStarts[row], valueLengths[row]), kind);
      }
    },
    other,
  );
  return copiedBytes;
}

/**
 * Goes through the records in order. `loaded` is called with as many at once as fit the kernel's rows and input, and
 * `left` with the index of each record that does not.
 */
function inRows(
  batch: RecordBatch,
  loaded: (memory: TextMemory, first: number, count: number, bytes: number) => void,
  left: (index: number) => void,
): void {
  const memory = textMemory();
  const cursor = batch.cursor();
  cursor.next();
  for (let first = 0; first < batch.length;) {
    const [count, bytes] = memory === undefined ? [0, 0] : loadRows(memory, cursor, batch.length - first);
    if (memory !== undefined && count > 0) loaded(memory, first, count, bytes);
    else {
      left(first);
      cursor.next();
    }
    first += Math.max(1, count);
  }
}

/** Takes up to `most` records from the cursor's on, which may go backwards. */
function loadRows(memory: TextMemory, cursor: RecordCursor, most: number): [count: number, bytes: number] {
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
  memory.fillings += 1;
  return [count, end - start];
}
