/**
 * Gives rows in the search's order while more are added, in bounded memory. A *row* is a place in that order, followed
 * by a *body* of any bytes. A *sequence* is a list of rows in order, and a heap merges the sequences.
 *
 * A sequence that is added has level 0 and lies in memory. When those exceed the sorter's memory, they are merged into
 * one sequence of level 1 in a file. `FAN_IN` sequences of a level are merged into one of the next. So few files are
 * open, and a row is written once for each level.
 */
import { copyRange, viewOf } from '../base/bytes.ts';
import { releaseIfWorthIt } from '../base/release-memory.ts';
import { KIB } from '../limits/limits.ts';
import { Heap } from './heap.ts';
import type { Place, Scope } from './scope.ts';
import type { SequenceFile, SequenceFiles } from './sequence-files.ts';

/** The byte positions of the fields in a row's header. */
const HEADER = { timestamp: 0, offset: 8, rank: 16, bodyBytes: 20 } as const;
export const ROW_HEADER_BYTES = 24;
const FAN_IN = 16;
/** A file is written and read in parts of this size, or of one row that is larger. */
const PART_BYTES: number = 64 * KIB;
/** The memory that a sequence takes beside its rows. */
const SEQUENCE_BYTES = 512;
/** Moving a row takes as long as reading this many bytes, beside those of the row. */
export const ROW_COST = 256;

/** The first row of a sorter. It is valid, and so are its bytes, only until `removeFirst`. */
export interface Row extends Place {
  /** Both cover the rows around this one too. */
  readonly rows: Uint8Array;
  readonly view: DataView;
  /** The positions in `rows` at which the body begins and ends. */
  readonly bodyAt: number;
  readonly bodyEnd: number;
}

/** Returns the position of the row's body. */
export function writeRowHeader(
  view: DataView,
  at: number,
  timestamp: number,
  rank: number,
  offset: number,
  bodyBytes: number,
): number {
  view.setFloat64(at + HEADER.timestamp, timestamp, true);
  view.setFloat64(at + HEADER.offset, offset, true);
  view.setUint32(at + HEADER.rank, rank, true);
  view.setUint32(at + HEADER.bodyBytes, bodyBytes, true);
  return at + ROW_HEADER_BYTES;
}

/** As a `Row`, a sequence is the first of the rows that it has left. */
class Sequence implements Row {
  timestamp = 0;
  rank = 0;
  offset = 0;
  bodyAt = 0;
  bodyEnd = 0;
  /** The rows that are in memory: all of them, or one part of the file. */
  rows!: Uint8Array;
  view!: DataView;
  readonly level: number;
  readonly file: SequenceFile | undefined;

  constructor(rows: Uint8Array, level: number, file?: SequenceFile) {
    this.level = level;
    this.file = file;
    this.begin(rows);
  }

  begin(rows: Uint8Array): void {
    this.rows = rows;
    this.view = viewOf(rows);
    this.bodyEnd = 0;
    this.advance();
  }

  /** Moves to the next row in memory. Returns false if there is none. */
  advance(): boolean {
    const { view, bodyEnd: at } = this;
    if (at === this.rows.length) return false;
    this.timestamp = view.getFloat64(at + HEADER.timestamp, true);
    this.offset = view.getFloat64(at + HEADER.offset, true);
    this.rank = view.getUint32(at + HEADER.rank, true);
    this.bodyAt = at + ROW_HEADER_BYTES;
    this.bodyEnd = this.bodyAt + view.getUint32(at + HEADER.bodyBytes, true);
    return true;
  }
}

/** No method may be called while the promise of another is pending. */
export class Sorter {
  readonly #scope: Scope;
  readonly #files: SequenceFiles;
  readonly #maxBytes: number;
  readonly #sequences: Heap<Sequence>;
  /** The memory that the sequences of level 0 take. */
  #heldBytes = 0;

  constructor(scope: Scope, files: SequenceFiles, maxBytes: number) {
    this.#scope = scope;
    this.#files = files;
    this.#maxBytes = maxBytes;
    this.#sequences = new Heap<Sequence>(scope.compare);
  }

  get first(): Row | undefined {
    return this.#sequences.first;
  }

  /** Up to `count` rows of different sequences that tend to come soon. */
  leading(count: number): Row[] {
    return this.#sequences.leading(count);
  }

  /** `rows` must be in order, and belong to the sorter from now on. The caller must call `spillIfFull` soon. */
  add(rows: Uint8Array): void {
    if (rows.length === 0) return;
    this.#sequences.add(new Sequence(rows, 0));
    this.#heldBytes += SEQUENCE_BYTES + rows.length;
  }

  /** Returns a promise if the next row must first be read from a file. */
  removeFirst(): Promise<void> | undefined {
    return this.#removeFirstOf(this.#sequences);
  }

  async spillIfFull(): Promise<void> {
    if (this.#heldBytes <= this.#maxBytes) return;
    let kept = this.#sequences.drain();
    for (let level = 0; ; level += 1) {
      const merged = kept.filter((sequence) => sequence.level === level);
      if (level > 0 && merged.length < FAN_IN) break;
      kept = kept.filter((sequence) => sequence.level !== level);
      kept.push(await this.#merge(merged, level + 1));
    }
    for (const sequence of kept) this.#sequences.add(sequence);
  }

  #removeFirstOf(sequences: Heap<Sequence>): Promise<void> | undefined {
    const sequence = sequences.first as Sequence;
    if (sequence.advance()) {
      sequences.replaceFirst(sequence);
    } else if (sequence.file === undefined) {
      sequences.removeFirst();
      this.#heldBytes -= SEQUENCE_BYTES + sequence.rows.length;
      // Rows that have waited are in V8's old generation, where their garbage would cause full collections.
      releaseIfWorthIt(sequence.rows);
    } else {
      return sequence.file.readPart().then((rows) => {
        sequences.removeFirst();
        if (rows === undefined) return;
        sequence.begin(rows);
        sequences.add(sequence);
      });
    }
    return undefined;
  }

  async #merge(merged: readonly Sequence[], level: number): Promise<Sequence> {
    const sequences = new Heap<Sequence>(this.#scope.compare);
    for (const sequence of merged) sequences.add(sequence);
    const file = this.#files.create(merged.reduce((sum, each) => sum + each.rows.length + (each.file?.unread ?? 0), 0));
    let part = new Uint8Array(PART_BYTES);
    let end = 0;
    let count = 0;
    for (let row = sequences.first; row !== undefined; row = sequences.first) {
      const from = row.bodyAt - ROW_HEADER_BYTES;
      const length = row.bodyEnd - from;
      if (end > 0 && end + length > PART_BYTES) {
        await file.writePart(part.subarray(0, end), { isLast: false });
        await this.#scope.pause(end + count * ROW_COST);
        end = 0;
        count = 0;
      }
      if (length > part.length) part = new Uint8Array(length);
      copyRange(row.rows, from, row.bodyEnd, part, end);
      end += length;
      count += 1;
      const loading = this.#removeFirstOf(sequences);
      if (loading !== undefined) await loading;
    }
    await file.writePart(part.subarray(0, end), { isLast: true });
    return new Sequence((await file.readPart()) as Uint8Array, level, file);
  }
}
