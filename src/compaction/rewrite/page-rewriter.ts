/**
 * Copies runs of a feed's index into one output run, and replaces its *dead* entries, whose records are gone, by gaps.
 * Runs on a worker thread.
 *
 * An entry maps consecutive positions of the feed to records of one stream. A *page* is a record of the index that
 * holds many entries, and whose offset is its last position. A *gap* is an entry for positions whose records are gone.
 * They are *lost* if retention, a trim or a deletion removed the records, and readers are told that they missed them. A
 * *quiet* gap stands for records that key compaction or a truncation removed, which readers skip silently.
 *
 * All dead positions between two live entries become at most three gaps, however many pages they took: one from the
 * first to the last lost position, and a quiet one on either side.
 *
 * No live entry moves to a page that ends at a later position. So a reader that reads the new copy only up to the end
 * of an old page still finds all live entries of that page.
 */
import { required } from '../../base/assert.ts';
import { alignUp, PAGE_BYTES } from '../../base/bytes.ts';
import { FeedEntries, GAP, isGap, QUIET_GAP } from '../../record/feed-entries.ts';
import { ENTRY_BYTES_MAX, PAGE_ENTRIES_MAX, PAGE_FRAMING_BYTES } from '../../record/feed-page.ts';
import { pageAt, positionsIn, readEntries, writePageFrame } from '../../record/feed-page.ts';
import { readFrameHeader } from '../../record/frame-reader.ts';
import { FrameMemory } from '../../record/frame-writer.ts';
import { RecordBatch } from '../../record/record-batch.ts';
import { chunkBody, type StoredChunk } from '../../segment/chunk-reader.ts';
import type { FrameChunker } from '../../segment/frame-chunker.ts';

/** Says which entries of one input run are dead. The entries are numbered in their order, not counting gaps. */
export interface Verdicts {
  /** One bit for each entry, which is set if the entry is dead. */
  readonly dead: Uint8Array;
  /** One bit for each entry, which is set if all of its positions are lost. */
  readonly lost: Uint8Array;
  /**
   * For each dead entry whose offsets lie on both sides of its stream's log start, the number of those below it. Only
   * their positions are lost.
   */
  readonly partlyLost: Map<number, number>;
}

/** The verdicts for each input run, by its `runName`, which is made of its object's key and its position there. */
export type DeadEntries = ReadonlyMap<string, Verdicts>;

const FRAME_BYTES_MAX: number = alignUp(PAGE_FRAMING_BYTES + PAGE_ENTRIES_MAX * ENTRY_BYTES_MAX, PAGE_BYTES);

export class PageRewriter {
  readonly #chunker: FrameChunker;
  readonly #streamId: number;
  readonly #memory = new FrameMemory(new ArrayBuffer(FRAME_BYTES_MAX));
  /** The entries that have yet to be written. They end at the position `#deadFrom`. */
  readonly #entries = new FeedEntries();
  #verdicts: Verdicts | undefined;
  #ordinal = 0;
  #timestamp = 0;
  /** The positions from `#deadFrom` up to `#position` are dead, and no gaps have been added for them yet. */
  #deadFrom: number;
  #position: number;
  #lost: { readonly from: number; to: number } | undefined;

  /** The caller must already have begun the output run in `chunker`. */
  constructor(chunker: FrameChunker, streamId: number) {
    this.#chunker = chunker;
    this.#streamId = streamId;
    this.#deadFrom = this.#position = chunker.nextOffset;
  }

  /**
   * Starts the next parent, whose chunks then go to `copy`. `verdicts` is `undefined` if all of its entries are live.
   */
  begin(verdicts: Verdicts | undefined): void {
    this.#verdicts = verdicts;
    this.#ordinal = 0;
  }

  /** Copies the pages of a chunk, and returns the number of chunks that it wrote. Chunks must come in order. */
  async copy(chunk: StoredChunk): Promise<number> {
    const { frameBase, recordCount } = chunk.header;
    if (recordCount === 0) return 0;
    const origin = { name: chunk.objectKey, position: chunk.position, baseOffset: frameBase };
    let chunks = 0;
    for (const { offset, timestamp, value } of RecordBatch.decode(chunkBody(chunk), origin, 0, Infinity)) {
      const bytes = required(value ?? undefined, 'a page is no tombstone');
      const uncovered = offset + 1 - readEntries(bytes, { add: () => undefined }) - this.#position;
      this.#pass(uncovered, uncovered);
      this.#timestamp = timestamp;
      readEntries(bytes, this);
      if (this.#entries.length > 0) chunks += await this.#write();
    }
    return chunks;
  }

  /**
   * Writes the gaps at the end of the run, except a final lost gap, because positions that no page covers count as
   * lost. Returns the number of chunks that it wrote.
   */
  finish(): Promise<number> {
    if (this.#lost?.to === this.#position) this.#position = this.#lost.to = this.#lost.from;
    this.#addGaps();
    return this.#write();
  }

  /** `readEntries` calls this for each entry of a page. */
  add(streamId: number, firstOffset: number, count: number, epoch: number): void {
    if (isGap(streamId)) {
      this.#pass(count, streamId === GAP ? count : 0);
      return;
    }
    const verdicts = this.#verdicts;
    const ordinal = this.#ordinal++;
    if (verdicts !== undefined && hasBit(verdicts.dead, ordinal)) {
      this.#pass(count, hasBit(verdicts.lost, ordinal) ? count : (verdicts.partlyLost.get(ordinal) ?? 0));
      return;
    }
    this.#addGaps();
    this.#entries.add(streamId, firstOffset, count, epoch);
    this.#deadFrom = this.#position += count;
  }

  /** Notes that the next `count` positions are dead, and that the first `lost` of them are lost. */
  #pass(count: number, lost: number): void {
    if (lost > 0) (this.#lost ??= { from: this.#position, to: 0 }).to = this.#position + lost;
    this.#position += count;
  }

  #addGaps(): void {
    const entries = this.#entries;
    const end = this.#position;
    const from = this.#lost?.from ?? end;
    const to = this.#lost?.to ?? end;
    entries.add(QUIET_GAP, 0, from - this.#deadFrom, 0);
    // At the start of a page, the lost gap need not be written, because readers take positions that no page covers as
    // lost.
    if (entries.length > 0) entries.add(GAP, 0, to - from, 0);
    entries.add(QUIET_GAP, 0, end - to, 0);
    this.#deadFrom = end;
    this.#lost = undefined;
  }

  async #write(): Promise<number> {
    const entries = this.#entries;
    const chunker = this.#chunker;
    const memory = this.#memory;
    let nextOffset = this.#deadFrom - positionsIn({ entries, from: 0, to: entries.length });
    let chunks = 0;
    for (let from = 0; from < entries.length; from += PAGE_ENTRIES_MAX) {
      writePageFrame(memory, 0, { streamId: this.#streamId, nextOffset }, pageAt(entries, from), this.#timestamp);
      const header = readFrameHeader(memory.view, 0);
      if (!chunker.fits(header)) chunks += await chunker.writeBefore(header);
      chunker.add(memory.bytes, memory.view, 0, header);
      nextOffset += header.offsetSpan;
    }
    entries.length = 0;
    return chunks;
  }
}

function hasBit(bits: Uint8Array, index: number): boolean {
  return ((bits[index >>> 3] as number) & (1 << (index & 7))) !== 0;
}
