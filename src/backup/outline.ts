/** How far the streams of an image have come. They are kept off the heap, which may have no room for a second copy. */
import { required } from '../base/assert.ts';
import { flat } from '../base/write-text.ts';
import { xxh64 } from '../codec/checksum.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import type { RunSnapshotRow, SnapshotRow, StreamFacts } from '../coordinator/manifest/snapshot-rows.ts';
import { formatObjectKey } from '../coordinator/object-key.ts';
import { isConfigured } from '../coordinator/select-streams.ts';
import { isIndexName } from '../record/feed-definition.ts';
import { isMarker } from '../record/offset-markers.ts';

/** Of one stream: id, hash of the name, epoch, first and next offset, and hash of settings, metadata and consumers. */
const FIELDS = 6;

export class Outline {
  now = 0;
  nextStreamId = 1;
  nextObjectNumber = 1;
  /** By object number. */
  readonly keys: Map<number, string> = new Map();
  /** By ascending id, as an image lists them. */
  #streams = new Float64Array(FIELDS);
  #count = 0;

  add(row: SnapshotRow): void {
    if (row.type === 'head')
      [this.now, this.nextStreamId, this.nextObjectNumber] = [row.now, row.nextStreamId, row.nextObjectNumber];
    if (row.type === 'object') this.keys.set(row.number, formatObjectKey(row.number, row.nonce));
    if (row.type === 'stream') this.#addStream(row);
    if (row.type === 'metadata' || (row.type === 'consumer' && !isMarker(row.reference))) this.#addDetail(row);
  }

  #addStream({ streamId, name, config, epoch, firstOffset, nextOffset }: StreamFacts): void {
    const at = this.#count * FIELDS;
    if (at === this.#streams.length) {
      const grown = new Float64Array(2 * at);
      grown.set(this.#streams);
      this.#streams = grown;
    }
    // The index of a feed follows from the other streams.
    this.#streams.set([streamId, hashOf(name), ...(isIndexName(name) ? [] : [epoch, firstOffset, nextOffset])], at);
    this.#count += 1;
    if (isConfigured(config)) this.#addDetail(config);
  }

  /** Of the last stream, in any order. */
  #addDetail(detail: object): void {
    const at = this.#count * FIELDS - 1;
    this.#streams[at] = (this.#streams[at] ?? 0) ^ (hashOf(JSON.stringify(detail)) / 2 ** 32);
  }

  /** Whether this cannot be a later state of `other`. `isUnrevised`: no setting, metadata or consumer changed since. */
  isBehind(other: Outline, isUnrevised: boolean): boolean {
    for (let at = 0; at < this.#count * FIELDS; at += FIELDS) {
      const [id = 0, name, epoch = 0, first = 0, next = 0, details] = this.#streams.subarray(at, at + FIELDS);
      if (id >= other.nextStreamId) break;
      const [otherId, otherName, otherEpoch = 0, otherFirst = 0, otherNext = 0, otherDetails] = other.#find(id);
      if (id !== otherId || name !== otherName || (isUnrevised && details !== otherDetails)) return true;
      if (epoch === otherEpoch ? first < otherFirst || next < otherNext : epoch < otherEpoch) return true;
    }
    return this.nextStreamId < other.nextStreamId;
  }

  foundRun({ run, endOffset, objectNumber }: RunSnapshotRow): FoundRun {
    const objectKey = required(this.keys.get(objectNumber), 'an image lists the objects of its runs');
    return { trackingSnapshot: false, ...run, endOffset, objectKey };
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

function hashOf(text: string): number {
  return Number(xxh64(Buffer.from(flat(text))));
}
