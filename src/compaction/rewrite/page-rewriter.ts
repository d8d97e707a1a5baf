/**
 * Copies the pages of one run of a feed's index with gaps for their dead entries, and leaves out the pages that have
 * nothing else. Pages keep their bounds, so a reader can go on in the copy behind any of them. Runs in a pool worker.
 */
import { required } from '../../base/assert.ts';
import { alignUp, PAGE_BYTES } from '../../base/bytes.ts';
import { FeedEntries, GAP } from '../../record/feed-entries.ts';
import { PAGE_FRAMING_BYTES, readEntries, writePageFrame } from '../../record/feed-page.ts';
import { readFrameHeader } from '../../record/frame-reader.ts';
import { FrameMemory } from '../../record/frame-writer.ts';
import { RecordBatch } from '../../record/record-batch.ts';
import { chunkBody, type StoredChunk } from '../../segment/chunk-reader.ts';
import type { FrameChunker } from '../../segment/frame-chunker.ts';

/** By `runName`, a bit for each entry of the run that is not a gap, in their order. It is set for a dead one. */
export type DeadEntries = ReadonlyMap<string, Uint8Array>;

export class PageRewriter {
  readonly #dead: Uint8Array;
  readonly #entries = new FeedEntries();
  #memory = new FrameMemory(new ArrayBuffer(0));
  #ordinal = 0;
  #liveEntries = 0;

  constructor(dead: Uint8Array) {
    this.#dead = dead;
  }

  /** Takes the run's chunks in order. Returns the number of chunks that it wrote. */
  async copy(chunker: FrameChunker, chunk: StoredChunk): Promise<number> {
    const { streamId, frameBase, recordCount } = chunk.header;
    if (recordCount === 0) return 0;
    const origin = { name: chunk.objectKey, position: chunk.position, baseOffset: frameBase };
    const entries = this.#entries;
    let chunks = 0;
    for (const { offset, timestamp, value } of RecordBatch.decode(chunkBody(chunk), origin, 0, Infinity)) {
      const bytes = required(value ?? undefined, 'a page is no tombstone');
      const liveBefore = this.#liveEntries;
      entries.length = 0;
      const nextOffset = offset + 1 - readEntries(bytes, this);
      if (this.#liveEntries === liveBefore) continue;
      // A gap is shorter than the entry that it replaces.
      const room = alignUp(PAGE_FRAMING_BYTES + bytes.length, PAGE_BYTES);
      if (room > this.#memory.bytes.length) this.#memory = new FrameMemory(new ArrayBuffer(room));
      writePageFrame(this.#memory, 0, { streamId, nextOffset }, { entries, from: 0, to: entries.length }, timestamp);
      const header = readFrameHeader(this.#memory.view, 0);
      if (!chunker.fits(header)) chunks += await chunker.writeBefore(header);
      chunker.add(this.#memory.bytes, this.#memory.view, 0, header);
    }
    return chunks;
  }

  /** For `readEntries`. */
  add(streamId: number, firstOffset: number, count: number, epoch: number): void {
    const isLive = streamId !== GAP && !this.#isDead(this.#ordinal++);
    if (isLive) this.#liveEntries += 1;
    this.#entries.add(isLive ? streamId : GAP, firstOffset, count, epoch);
  }

  #isDead(ordinal: number): boolean {
    return ((this.#dead[ordinal >>> 3] as number) & (1 << (ordinal & 7))) !== 0;
  }
}
