/**
 * Records that wait for an atomic append, as bytes outside the heap. As objects and views, a short record takes
 * hundreds of bytes of it, and a few large requests would exhaust it.
 */
import { required } from '../base/assert.ts';
import { FRAME_BYTES_TARGET } from '../limits/limits.ts';
import { RECORD_HEADER_BYTES, recordBytes } from '../record/frame-format.ts';
import type { FrameMemory } from '../record/frame-writer.ts';
import { headerCount, innerKeyBytes, KEY_PREFIX_BYTES, prefixBytes, readHeaders } from '../record/header-format.ts';
import { keyField } from '../record/header-input.ts';
import { checkTimestamp, isBareValue, type RecordInput, recordTooLarge } from '../record/record-input.ts';
import { contentBytes } from './frame-appender.ts';
import { frameOverhead, type GroupContext, TimeStretches } from './group-size.ts';
import { type PlaceableGroup, StagedGroup } from './record-group.ts';
import { StagingArena, type StagingCursor } from './staging-arena.ts';

const NO_TIMES = new Float64Array(0);

export class RecordSpool {
  length: number = 0;
  readonly #arena: StagingArena;
  readonly #start: StagingCursor;
  /** By index. A record without a timestamp has `NaN`, or lies beyond the end. */
  #times = NO_TIMES;

  /** Spools may share an arena if each is complete before the next is made, and all before one is appended. */
  constructor(arena: StagingArena = new StagingArena(0)) {
    this.#arena = arena;
    this.#start = { chunk: arena.tail, at: arena.tail.end };
  }

  get memoryBytes(): number {
    return this.#arena.allocatedBytes + this.#times.byteLength;
  }

  /** Copies a record of plain data. Returns its user bytes. */
  push(record: RecordInput): number {
    const { value, key, timestamp, headers } = isBareValue(record) ? { value: record } : record;
    // As text, a value would reserve three times its length.
    const bytes = this.#arena.stage(keyField(key, headers), typeof value === 'string' ? Buffer.from(value) : value);
    if (timestamp !== undefined) {
      checkTimestamp(timestamp);
      const times = this.#times;
      if (this.length >= times.length) (this.#times = new Float64Array(2 * this.length + 1).fill(NaN)).set(times);
      this.#times[this.length] = timestamp;
    }
    this.length += 1;
    return bytes;
  }

  /** As `exactGroup` of a list. Only for a batch, which has its room: it is placed whole, and never resumed. */
  exactGroup(context: GroupContext): { readonly group: PlaceableGroup; readonly bytes: number } {
    let [bytes, left, stretch] = [0, 0, new TimeStretches()];
    this.#visit(({ words, view }, at, timestamp = context.now) => {
      const userBytes = contentBytes(words, at) - prefixBytes(headerCount(view.getUint32(at + 4, true)));
      if (userBytes > context.maxRecordBytes) throw recordTooLarge(userBytes, context.maxRecordBytes);
      const size = recordBytes(0, contentBytes(words, at));
      stretch.add(timestamp);
      // At most one frame begins among records that are close in time and fill no more than half a frame.
      if (size > left || stretch.breaks > 0) {
        [left, stretch] = [FRAME_BYTES_TARGET / 2, new TimeStretches()];
        stretch.add(timestamp);
        bytes += frameOverhead(context);
      }
      bytes += size;
      left -= size;
    });
    const place: PlaceableGroup['place'] = (appender, stream, index, now, slice) => {
      const group = Object.assign(new StagedGroup(this.#arena, this.length), this.#start);
      group.timestamps = Array.from(this.#times, (time) => (Number.isNaN(time) ? now : time));
      return group.place(appender, stream, index, now, slice);
    };
    return { group: { length: this.length, place }, bytes };
  }

  /** The records as views, for a store in another process. */
  decode(): RecordInput[] {
    const records: RecordInput[] = [];
    this.#visit(({ bytes, words, view }, at, timestamp) => {
      const slice = (from: number, size: number): Buffer | null =>
        size < 0 ? null : bytes.subarray(from, from + size);
      const [valueBytes, word] = [view.getInt32(at, true), view.getInt32(at + 4, true)];
      const keyAt = at + RECORD_HEADER_BYTES;
      const headers = word >= 0 && headerCount(word) > 0 ? readHeaders(view, keyAt, word) : null;
      const key = headers === null ? slice(keyAt, word) : slice(keyAt + KEY_PREFIX_BYTES, innerKeyBytes(view, keyAt));
      const value = slice(keyAt + contentBytes(words, at) - valueBytes, valueBytes);
      records.push({ value, key, headers, ...(timestamp !== undefined && { timestamp }) });
    });
    return records;
  }

  #visit(visitor: (memory: FrameMemory, at: number, timestamp: number | undefined) => void): void {
    let { chunk, at } = this.#start;
    for (let index = 0; index < this.length; index += 1) {
      if (at === chunk.end) [chunk, at] = [required(chunk.next, 'a spool has its records'), 0];
      visitor(chunk.memory, at, Number.isNaN(this.#times[index]) ? undefined : this.#times[index]);
      at += recordBytes(0, contentBytes(chunk.memory.words, at));
    }
  }
}

/** Makes spools that share their memory. Each must be filled before the next one is made. */
export function spoolMaker(): () => RecordSpool {
  const arena = new StagingArena(0);
  return () => new RecordSpool(arena);
}
