/** How far the streams of an image have come. They are kept off the heap, which may have no room for a second copy. */
import { xxh64 } from '../../codec/checksum.ts';
import type { SnapshotRow, StreamFacts } from '../../coordinator/manifest/snapshot-rows.ts';
import { formatObjectKey } from '../../coordinator/object-key.ts';

/** Of one stream: id, hash of the name, epoch, first offset and next offset. */
const FIELDS = 5;

export class Outline {
  nextStreamId = 1;
  nextObjectNumber = 1;
  /** By object number. */
  readonly keys: Map<number, string> = new Map();
  /** By ascending id, as an image lists them. */
  #streams = new Float64Array(FIELDS);
  #count = 0;

  add(row: SnapshotRow): void {
    if (row.type === 'head') [this.nextStreamId, this.nextObjectNumber] = [row.nextStreamId, row.nextObjectNumber];
    if (row.type === 'object') this.keys.set(row.number, formatObjectKey(row.number, row.nonce));
    if (row.type !== 'stream') return;
    const at = this.#count * FIELDS;
    if (at === this.#streams.length) {
      const grown = new Float64Array(2 * at);
      grown.set(this.#streams);
      this.#streams = grown;
    }
    this.#streams.set([row.streamId, hashOf(row.name), row.epoch, row.firstOffset, row.nextOffset], at);
    this.#count += 1;
  }

  /** Whether the stream of that id cannot be a later state of `other`. A deleted one can. */
  isBehind(other: StreamFacts): boolean {
    const [id, name, epoch = 0, , nextOffset = 0] = this.#find(other.streamId);
    if (id !== other.streamId) return false;
    if (name !== hashOf(other.name)) return true;
    return epoch === other.epoch ? nextOffset < other.nextOffset : epoch < other.epoch;
  }

  covers(streamId: number, offset: number): boolean {
    const [id, , , firstOffset = 0, nextOffset = 0] = this.#find(streamId);
    return id === streamId && firstOffset <= offset && offset < nextOffset;
  }

  /** The fields of the first stream from that id on. */
  #find(streamId: number): Float64Array {
    let [low, high] = [0, this.#count];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#streams[middle * FIELDS] ?? 0) < streamId) low = middle + 1;
      else high = middle;
    }
    return this.#streams.subarray(low * FIELDS, (low + 1) * FIELDS);
  }
}

function hashOf(name: string): number {
  return Number(xxh64(Buffer.from(name)));
}
