/** Where each record of a test was acknowledged, by its id. Every sender's thread writes its own entries. */
import { invalid } from '../../errors/argument-checks.ts';
import { sendersOf } from './plan.ts';
import type { LoadSettings } from './settings.ts';
import type { Appender } from './targets.ts';

/** They take 4 GB. */
const RECORDS_MAX = 500_000_000;

export class Ledger {
  /** 0 until the acknowledgement, and then the stream and the place in one number. */
  readonly entries: Float64Array;
  readonly #streams: number;
  readonly #step: number;

  /** `records`: their number, or the entries of another thread's ledger. */
  constructor(records: number | Float64Array, settings: Pick<LoadSettings, 'streams' | 'threads'>) {
    if (typeof records === 'number' && records > RECORDS_MAX) {
      throw invalid(`a test that is verified must have at most ${RECORDS_MAX} records, not ${records}: shorten it`);
    }
    this.entries = typeof records === 'number' ? new Float64Array(new SharedArrayBuffer(8 * records)) : records;
    this.#streams = settings.streams;
    this.#step = sendersOf(settings);
  }

  watching(stream: number, appender: Appender): Appender {
    return async (call) => {
      const stored = await appender(call);
      const ranges = typeof stored === 'number' ? [{ firstOffset: stored, records: call.length }] : stored;
      let index = call.length;
      for (const { firstOffset, records } of [...ranges.toReversed(), { firstOffset: -1, records: index }]) {
        const entry = (firstOffset + 2) * this.#streams + stream;
        for (const end = Math.max(0, index - records); index > end;) {
          this.entries[call.firstId + --index * this.#step] = entry;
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

  /** The first offset of the consecutive records that it was acknowledged with; negative if that is not known. */
  placeOf(id: number): number {
    return Math.floor((this.entries[id] ?? 0) / this.#streams) - 2;
  }
}
