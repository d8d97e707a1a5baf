/** The entries of a window that point at ascending offsets of one stream, in one epoch. */

const FIELDS = 3;

export class Strand {
  /** Among those of its window. */
  readonly index: number;
  readonly streamId: number;
  readonly epoch: number;
  name: string = '';
  /** The offsets [`from`, `to`) have yet to be located. */
  from: number;
  to: number;
  /** As the coordinator last said; `Infinity` for a deleted stream. */
  logStart: number = 0;
  /** The stream's epoch in the coordinator's first answer. */
  storedEpoch: number = -1;
  /** Its high watermark in the last one. */
  storedEnd: number = 0;
  /** Another process has truncated the stream since the first. */
  isCut: boolean = false;
  /** `logStart` is no older than this moment of `Removals.trims`, and this look at other processes. */
  trimsSeen: number = 0;
  looksSeen: number = 0;
  /** First offset, next offset and first slot of each entry. */
  readonly #entries: number[] = [];
  /** Where the last search ended: most go on from there. */
  #at = 0;

  constructor(index: number, streamId: number, epoch: number, firstOffset: number) {
    this.index = index;
    this.streamId = streamId;
    this.epoch = epoch;
    this.from = this.to = firstOffset;
  }

  add(firstOffset: number, count: number, slot: number): void {
    this.to = firstOffset + count;
    this.#entries.push(firstOffset, this.to, slot);
  }

  /** The slot of the first offset in [`from`, `to`) that has one, or else `Infinity`. */
  firstSlot(from: number, to: number): number {
    const offset = this.nextOffset(from);
    if (offset >= to) return Infinity;
    return (this.#entries[this.#at + 2] as number) + offset - (this.#entries[this.#at] as number);
  }

  /** The first offset from `from` on that has a slot, or else `Infinity`. */
  nextOffset(from: number): number {
    const entries = this.#entries;
    let at = this.#at;
    while (at > 0 && (entries[at - FIELDS + 1] as number) > from) at -= FIELDS;
    while (at < entries.length && (entries[at + 1] as number) <= from) at += FIELDS;
    this.#at = at;
    return at === entries.length ? Infinity : Math.max(from, entries[at] as number);
  }
}
