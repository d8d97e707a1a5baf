/** Frames for the inputs of merges. */
import { SeededRandom } from '../../src/base/random.ts';
import { recordPool } from '../../src/products/load/records.ts';
import { FRAME_HEADER_BYTES, FRAME_KIND, recordBytes } from '../../src/record/frame-format.ts';
import { finishFrame, FrameMemory, writeRecord } from '../../src/record/frame-writer.ts';

export const RECORD_BYTES = 1_024;

/** Half of `noise` is text that compression takes away. `json` is what all of the suite uses: three quarters go. */
export type Data = 'noise' | 'json';

const POOLS: Readonly<Record<Data, () => readonly Buffer[]>> = {
  noise: noisePool,
  json: () => recordPool(RECORD_BYTES),
};

/** Together far larger than the codec looks back, so that no record is a copy of one before it. */
function noisePool(): readonly Buffer[] {
  const half = RECORD_BYTES / 2;
  const text = Buffer.alloc(half, 'a stream that fills a mill ');
  const random = new SeededRandom(3);
  return Array.from({ length: 8_192 }, () => Buffer.concat([random.bytes(half), text]));
}

/** Makes frames of consecutive records. */
export class FrameSource {
  readonly #pool: readonly Buffer[];

  constructor(data: Data) {
    this.#pool = POOLS[data]();
  }

  frame(streamId: number, firstOffset: number, records: number, timestamp: number): Uint8Array {
    const bytes = FRAME_HEADER_BYTES + records * recordBytes(0, RECORD_BYTES);
    const memory = new FrameMemory(new ArrayBuffer(Math.ceil(bytes / 8) * 8));
    let at = FRAME_HEADER_BYTES;
    for (let record = 0; record < records; record += 1) {
      const value = this.#pool[(firstOffset + record) % this.#pool.length] as Buffer;
      at = writeRecord(memory, at, null, value, 0);
    }
    const counts = { recordCount: records, offsetSpan: records, userBytes: records * RECORD_BYTES };
    const rest = { streamId, firstOffset, timestamp, epoch: 0, kind: FRAME_KIND.records, flags: 0, extensionBytes: 0 };
    return memory.bytes.subarray(0, finishFrame(memory, 0, at, { ...counts, ...rest }));
  }
}
