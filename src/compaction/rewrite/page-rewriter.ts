/**
 * Copies the pages of a feed's index into one run, with gaps for their dead entries. All that is dead between two live
 * entries becomes at most three gaps, however many pages it took: one from the first to the last position whose record
 * was lost, and a quiet one on either side. Runs in a pool worker.
 *
 * No live entry moves to a page that ends later, so a copy that is cut at the end of an old page still has it.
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

/** About the entries of one run that are not gaps, numbered in their order. */
export interface Verdicts {
  /** A bit for each, set for a dead one. */
  readonly dead: Uint8Array;
  /** Likewise for those that retention, a trim or a deletion has taken whole. */
  readonly lost: Uint8Array;
  /** For a dead entry across its stream's log start, the number of its positions below that. */
  readonly partlyLost: Map<number, number>;
}

/** By `runName`. */
export type DeadEntries = ReadonlyMap<string, Verdicts>;

const FRAME_BYTES_MAX: number = alignUp(PAGE_FRAMING_BYTES + PAGE_ENTRIES_MAX * ENTRY_BYTES_MAX, PAGE_BYTES);

export class PageRewriter {
  readonly #chunker: FrameChunker;
  readonly #streamId: number;
  readonly #memory = new FrameMemory(new ArrayBuffer(FRAME_BYTES_MAX));
  /** To be written. They end at `#deadFrom`. */
  readonly #entries = new FeedEntries();
  #verdicts: Verdicts | undefined;
  #ordinal = 0;
  #timestamp = 0;
  /** The positions from `#deadFrom` up to `#position` are dead, and have no gaps yet. */
  #deadFrom: number;
  #position: number;
  #lost: { readonly from: number; to: number } | undefined;

  /** `chunker` has begun the run. */
  constructor(chunker: FrameChunker, streamId: number) {
    this.#chunker = chunker;
    this.#streamId = streamId;
    this.#deadFrom = this.#position = chunker.nextOffset;
  }

  /** The chunks of the next parent follow. It has no verdicts if all its entries live. */
  begin(verdicts: Verdicts | undefined): void {
    this.#verdicts = verdicts;
    this.#ordinal = 0;
  }

  /** Takes the chunks in order. Returns the number of chunks that it wrote. */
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

  /** Writes the gaps at the end of the run. Returns the number of chunks that it wrote. */
  finish(): Promise<number> {
    if (this.#lost?.to === this.#position) this.#position = this.#lost.to = this.#lost.from;
    this.#addGaps();
    return this.#write();
  }

  /** For `readEntries`. */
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

  /** The next `count` positions are dead, and the first `lost` of them were lost. */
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
    // Positions that no page covers count as lost.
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
