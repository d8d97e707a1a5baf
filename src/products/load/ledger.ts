/** Where each record of a test was acknowledged, by its id. Every sender's thread writes its own entries. */
import { invalid } from '../../errors/argument-checks.ts';
import { sendersOf } from './plan.ts';
import type { LoadSettings } from './settings.ts';
import type { Appender } from './targets.ts';

/** They take 6 GB. */
const RECORDS_MAX = 500_000_000;
const ENTRY_BYTES = 12;

export class Ledger {
  readonly memory: SharedArrayBuffer;
  /** 0 until the acknowledgement, and then the stream and the place in one number. */
  readonly entries: Float64Array;
  /** The first id that its sender had not sent when the acknowledgement came. */
  readonly #laterIds: Uint32Array;
  readonly #streams: number;
  readonly #step: number;
  #nextId = 0;

  /** `records`: their number, or the memory of another thread's ledger. */
  constructor(records: number | SharedArrayBuffer, settings: Pick<LoadSettings, 'streams' | 'threads'>) {
    if (typeof records === 'number' && records > RECORDS_MAX) {
      throw invalid(`a test that is verified must have at most ${RECORDS_MAX} records, not ${records}: shorten it`);
    }
    this.memory = typeof records === 'number' ? new SharedArrayBuffer(ENTRY_BYTES * records) : records;
    this.entries = new Float64Array(this.memory, 0, this.memory.byteLength / ENTRY_BYTES);
    this.#laterIds = new Uint32Array(this.memory, this.entries.byteLength);
    this.#streams = settings.streams;
    this.#step = sendersOf(settings);
  }

  watching(stream: number, appender: Appender): Appender {
    return async (call) => {
      this.#nextId = call.firstId + call.length * this.#step;
      const stored = await appender(call);
      const ranges = typeof stored === 'number' ? [{ firstOffset: stored, records: call.length }] : stored;
      let index = call.length;
      for (const { firstOffset, records } of [...ranges.toReversed(), { firstOffset: -1, records: index }]) {
        const entry = (firstOffset + 2) * this.#streams + stream;
        for (const end = Math.max(0, index - records); index > end;) {
          const id = call.firstId + --index * this.#step;
          this.#laterIds[id] = this.#nextId;
          this.entries[id] = entry;
        }
      }
      return stored;
    };
  }

  /** `undefined` unless the record was acknowledged. */
  streamOf(id: number): number | undefined {
    const entry = this.entries[id] ?? 0;
    return entry === 0 ? undefined : entry % this.#streams;
  }

  /** Whether two acknowledged records of a stream must have this order. Of requests that overlap, the answers say. */
  precedes(first: number, second: number): boolean {
    const [earlier, later] = first < second ? [first, second] : [second, first];
    if (later >= (this.#laterIds[earlier] as number)) return first < second;
    const place = this.placeOf(first);
    return place >= 0 && (place - this.placeOf(second) || first - second) < 0;
  }

  /** The first offset of the consecutive records that it was acknowledged with; negative if that is not known. */
  placeOf(id: number): number {
    return Math.floor((this.entries[id] ?? 0) / this.#streams) - 2;
  }
}
