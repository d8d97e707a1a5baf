/** Writes pages of a feed's journal as a segment with one run of its index. It runs on the application's thread. */
import { inSlices, Slicer, visit } from '../../base/slices.ts';
import type { ObjectCommit } from '../../coordinator/coordinator.ts';
import type { FeedJournal } from '../../coordinator/feeds.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { FeedEntries } from '../../record/feed-entries.ts';
import { ENTRY_BYTES_MAX, PAGE_ENTRIES_MAX, PAGE_FRAMING_BYTES } from '../../record/feed-page.ts';
import { pageAt, readEntries, writePageFrame } from '../../record/feed-page.ts';
import { readFrameHeader } from '../../record/frame-reader.ts';
import { FrameMemory } from '../../record/frame-writer.ts';
import { FrameChunker } from '../../segment/frame-chunker.ts';
import { SegmentWriter } from '../../segment/writer.ts';

/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { writtenPage: 16, readPage: 1, readByte: 1 / 32 };

/** `journal` must hold the pages from its `firstPosition` on. Returns the segment's description for `commitObject`. */
export async function writeJournalSegment(
  objects: ObjectStore,
  facts: { readonly storeId: Uint8Array; readonly objectKey: string; readonly createdAt: number },
  streamId: number,
  journal: FeedJournal,
): Promise<ObjectCommit> {
  const entries = await entriesOf(journal, streamId);
  const memory = new FrameMemory(new ArrayBuffer(PAGE_FRAMING_BYTES + PAGE_ENTRIES_MAX * ENTRY_BYTES_MAX));
  const slicer = new Slicer();
  const writer = new SegmentWriter(await objects.create(facts.objectKey), facts);
  try {
    const chunker = new FrameChunker(writer);
    writer.beginRun(streamId, journal.firstPosition);
    chunker.begin(journal.firstPosition, 'lz4');
    for (let from = 0; from < entries.length; from += PAGE_ENTRIES_MAX) {
      writePageFrame(memory, 0, { streamId, nextOffset: chunker.nextOffset }, pageAt(entries, from), facts.createdAt);
      const header = readFrameHeader(memory.view, 0);
      if (!chunker.fits(header)) await chunker.writeBefore(header);
      chunker.add(memory.bytes, memory.view, 0, header);
      await slicer.spend(WORK.writtenPage);
    }
    await chunker.write();
    const runs = [writer.endRun()];
    const { bytes, checksum } = await writer.finish();
    return { key: facts.objectKey, bytes, checksum: checksum.toString(16).padStart(16, '0'), runs };
  } catch (error) {
    await writer.abort();
    throw error;
  }
}

/**
 * Decodes the journal's entries. Throws if they do not add up, because a missing page would shift all later positions.
 */
async function entriesOf({ firstPosition, pages }: FeedJournal, streamId: number): Promise<FeedEntries> {
  const entries = new FeedEntries();
  let position = firstPosition;
  const reading = visit(
    pages,
    ({ bytes }) => WORK.readPage + WORK.readByte * bytes.length,
    ({ nextPosition, bytes }) => {
      position += readEntries(bytes, entries);
      if (position === nextPosition) return;
      const message = `the journal of a feed lacks or repeats entries below position ${nextPosition}`;
      throw new MillraceError('ERR_MILLRACE_MANIFEST_CORRUPT', message, { details: { streamId } });
    },
  );
  await inSlices(reading);
  return entries;
}
