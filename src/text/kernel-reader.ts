/**
 * Stages lines many at a time, with the results of `lineReader` and without an object for any. The kernel stops in
 * front of a line that it is not sure of, or that is the first to deserve a warning. The caller gives that to the
 * reader, so all errors and warnings come from there.
 */
import type { StagedRecords } from '../append/staged-records.ts';
import { systemClock } from '../base/clock.ts';
import { flat, textBytes } from '../base/write-text.ts';
import { type TextMemory, textMemory } from '../codec/text-memory.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { type EncodedKey, KEY_PREFIX_BYTES } from '../record/header-format.ts';
import { keyField } from '../record/header-input.ts';
import type { ValueRanges } from '../record/value-ranges.ts';
import { POWERS } from './event-time.ts';
import type { LineHeaders } from './json-content.ts';
import { type LastId, parsesLines, type ReaderOptions } from './line-reader.ts';
import { plainValueBytesMax, streamNameAt } from './stream-field.ts';
import type { TableShape } from './table-shape.ts';

const FORM = { values: 0, fields: 1, records: 2, csv: 3 } as const;
const DATE_ORDER = { none: 0, dmy: 1, mdy: 2, ymd: 3 } as const;
const NO_UNIT = 100;
const NOTHING: Buffer = Buffer.alloc(0);

/** Lines from where the kernel was asked to start. They count as in the `ValueRanges`. */
export interface Stretch {
  /** The lines before this one are staged, or blank. */
  readonly sureEnd: number;
  /** From there to this one, they are for the reader. */
  readonly unsureEnd: number;
  /** The number of records. */
  readonly length: number;
  /** The first line of each. Valid until the kernel is used again. */
  lineOf(record: number): number;
}

/** Lines that are in the kernel's input. */
interface Loaded {
  readonly from: number;
  readonly to: number;
  readonly inputVersion: number;
}

export class KernelReader {
  readonly #memory: TextMemory;
  readonly #options: ReaderOptions;
  readonly #lastId: LastId;
  readonly #headers: Uint8Array;
  /** It does not refer to the lines, which may be views of a caller's large chunk. */
  #loaded: Loaded | undefined;
  /** The kinds of warning that the reader has had a line for. */
  #doubts = 0;

  private constructor(memory: TextMemory, options: ReaderOptions, lastId: LastId, headers: Uint8Array) {
    this.#memory = memory;
    this.#options = options;
    this.#lastId = lastId;
    this.#headers = headers;
  }

  /** `undefined` without the kernel, and for options beyond its memory. `lastId` is that of the reader. */
  static of(options: ReaderOptions, lastId: LastId = { id: undefined }): KernelReader | undefined {
    const memory = textMemory();
    const headers = memory && encodedHeaders(options.headers ?? []);
    if (memory === undefined || headers === undefined || headers.length > memory.commonHeaders.length) return undefined;
    const paths = [options.keyField ?? '', options.timestampField ?? '', options.naming?.streamField ?? ''];
    if (paths.some((path) => textBytes(path) > memory.keyPath.length)) return undefined;
    return new KernelReader(memory, options, lastId, headers);
  }

  /** Stages lines from `index` on, or leaves at least one to the reader. `isOpen`: a quoted cell goes on there. */
  stage(lines: ValueRanges, index: number, records: StagedRecords, table?: TableShape, isOpen = false): Stretch {
    const { format, timestampField, firstPublishingId, maxAge = Infinity } = this.#options;
    const hasIds = format === 'records' && firstPublishingId !== undefined;
    // The reader compares the first id with that of the request.
    const loaded = hasIds && this.#lastId.id === undefined ? undefined : this.#load(lines, index, table);
    if (loaded === undefined) return unsure(index, index + 1);
    const memory = this.#memory;
    const { kernel } = memory;
    const { from } = loaded;
    const expired = maxAge === Infinity ? -Infinity : systemClock.now() - maxAge;
    kernel.stage(index - from, Number(isOpen), (this.#lastId.id ?? -1) + 1, expired);
    const length = kernel.staged_records();
    if (length > 0) {
      const totals = {
        length,
        bytes: kernel.staged_bytes(),
        userBytes: kernel.staged_user_bytes(),
        valueBytes: kernel.staged_value_bytes(),
        headers: kernel.staged_headers(),
        largest: kernel.staged_largest(),
      };
      const hasTimes = format === 'records' || timestampField !== undefined;
      records.addEncoded(memory.written, totals, hasTimes ? memory.times : undefined, hasIds ? memory.ids : undefined);
      if (hasIds) this.#lastId.id = kernel.staged_least_id() - 1;
    }
    this.#doubts = kernel.staged_doubts();
    const lineOf = (record: number): number => from + (memory.firstLines[record] as number);
    return { sureEnd: from + kernel.staged_sure_end(), unsureEnd: from + kernel.staged_unsure_end(), length, lineOf };
  }

  /** Adds the streams of the `count` records that `stage` has just staged, with `undefined` for an odd line. */
  noteStreams(count: number, prefix: string, streams: (string | undefined)[]): void {
    const { input, streamRanges } = this.#memory;
    let name: string | undefined;
    for (let record = 0; record < count; record += 1) {
      const start = streamRanges[2 * record] as number;
      if (record === 0 || start !== streamRanges[2 * record - 2]) {
        const end = streamRanges[2 * record + 1] as number;
        name = start === end ? undefined : streamNameAt(prefix, input, start, end);
      }
      streams.push(name);
    }
  }

  /** `undefined` if the line is longer than the input. */
  #load(lines: ValueRanges, from: number, table: TableShape | undefined): Loaded | undefined {
    const memory = this.#memory;
    const known = this.#loaded;
    if (known?.inputVersion === memory.inputVersion && lines.inputVersion === known.inputVersion && from < known.to)
      return known;
    const { bytes, ranges } = lines;
    const start = ranges[2 * from] as number;
    const room = memory.input.length;
    let to = Math.min(lines.length, from + room);
    if ((ranges[2 * to - 1] as number) - start > room) {
      for (to = from; (ranges[2 * to + 1] as number) - start <= room;) to += 1;
      if (to === from) return undefined;
    }
    bytes.copy(memory.input, 0, start, ranges[2 * to - 1]);
    memory.ranges.set(ranges.subarray(2 * from, 2 * to));
    memory.kernel.loaded(to - from, start);
    this.#configure(table);
    memory.inputVersion += 1;
    lines.inputVersion = memory.inputVersion;
    this.#loaded = { from, to, inputVersion: memory.inputVersion };
    return this.#loaded;
  }

  #configure(table: TableShape | undefined): void {
    const memory = this.#memory;
    const options = this.#options;
    const { format, timestampUnit, naming, headers = [] } = options;
    const place = (path: string | undefined, area: Buffer): number => {
      if (path === undefined) return -1;
      return table === undefined ? area.write(flat(path)) : table.columns.lastIndexOf(path);
    };
    table?.load(memory);
    memory.commonHeaders.set(this.#headers);
    const lineForm = format === 'records' ? FORM.records : parsesLines(options) ? FORM.fields : FORM.values;
    memory.kernel.configure(
      table === undefined ? lineForm : FORM.csv,
      options.maxRecordBytes,
      Number(options.firstPublishingId !== undefined),
      headers.length,
      this.#headers.length,
      this.#doubts,
      place(options.keyField, memory.keyPath),
      place(options.timestampField, memory.timePath),
      place(naming?.streamField, memory.streamPath),
      timestampUnit === undefined ? NO_UNIT : POWERS[timestampUnit],
      DATE_ORDER[options.dateOrder ?? 'none'],
      naming === undefined ? 0 : plainValueBytesMax(naming.prefix),
      Number(naming?.takesOdd === true),
    );
  }
}

/** Leaves the lines from `from` to `to` to the reader. */
export function unsure(from: number, to: number): Stretch {
  return { sureEnd: from, unsureEnd: to, length: 0, lineOf: () => from };
}

/** As they lie behind the key. `undefined` if no record can have them. */
function encodedHeaders(headers: LineHeaders): Uint8Array | undefined {
  try {
    return headers.length === 0 ? NOTHING : (keyField(null, headers) as EncodedKey).bytes.slice(KEY_PREFIX_BYTES);
  } catch (error) {
    if (isMillraceError(error)) return undefined;
    throw error;
  }
}
