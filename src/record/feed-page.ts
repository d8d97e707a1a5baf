/**
 * A page: consecutive entries of a feed's index. It is the value of one record of the index, whose offsets are the
 * feed's positions. The record has the page's last position, so a read from any position begins with the page that
 * covers it. See `docs/internals/formats/feed.md`.
 */
import { MillraceError } from '../errors/millrace-error.ts';
import { ENTRY_COUNT_MAX, type FeedEntries, GAP, isGap, QUIET_GAP } from './feed-entries.ts';
import { ABSENT, FRAME_FLAG, FRAME_HEADER_BYTES, FRAME_KIND, SPARSE_RECORD_HEADER_BYTES } from './frame-format.ts';
import { finishFrame, type FrameMemory, padRecord } from './frame-writer.ts';

export const PAGE_ENTRIES_MAX = 64;
/** Four varints, padded to a multiple of 8. */
export const ENTRY_BYTES_MAX = 24;
/** What the frame of a page takes besides its entries. */
export const PAGE_FRAMING_BYTES: number = FRAME_HEADER_BYTES + SPARSE_RECORD_HEADER_BYTES + 4;

/** A quiet gap has its stream id 0 in two bytes, of which this is the first. */
const PADDING = 0x80;
const VARINT_SCALE_MAX: number = 2 ** 49;

export interface FeedPage {
  /** One past its last position. */
  readonly nextPosition: number;
  readonly bytes: Uint8Array;
}

/** The entries from `from` up to `to`. */
export interface EntryRange {
  readonly entries: FeedEntries;
  readonly from: number;
  readonly to: number;
}

/** The entries of the page that begins with entry `from`. */
export function pageAt(entries: FeedEntries, from: number): EntryRange {
  return { entries, from, to: Math.min(from + PAGE_ENTRIES_MAX, entries.length) };
}

export function positionsIn({ entries, from, to }: EntryRange): number {
  let positions = 0;
  for (let index = from; index < to; index += 1) positions += entries.count(index);
  return positions;
}

/** Returns the end of what it wrote. */
export function writeEntries(bytes: Uint8Array, start: number, { entries, from, to }: EntryRange): number {
  let at = start;
  for (let index = from; index < to; index += 1) {
    const streamId = entries.streamId(index);
    if (streamId === QUIET_GAP) bytes[at++] = PADDING;
    at = writeVarint(bytes, writeVarint(bytes, at, Math.max(GAP, streamId)), entries.count(index));
    if (isGap(streamId)) continue;
    at = writeVarint(bytes, writeVarint(bytes, at, entries.firstOffset(index)), entries.epoch(index));
  }
  return at;
}

/** Adds the encoded entries to `into`, and returns how many positions they cover. */
export function readEntries(bytes: Uint8Array, into: Pick<FeedEntries, 'add'>): number {
  let at = 0;
  const next = (): number => {
    for (let value = 0, scale = 1; at < bytes.length && scale <= VARINT_SCALE_MAX; scale *= 128) {
      const byte = bytes[at++] as number;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
    throw corrupt('an unfinished number');
  };
  let positions = 0;
  while (at < bytes.length) {
    const first = bytes[at];
    const streamId = next();
    const count = next();
    if (count === 0 || count > ENTRY_COUNT_MAX) throw corrupt(`an entry of ${count} positions`);
    if (streamId === GAP) into.add(first === PADDING ? QUIET_GAP : GAP, 0, count, 0);
    else into.add(streamId, next(), count, next());
    positions += count;
  }
  return positions;
}

/** Writes a frame of the index that holds one page and starts at `nextOffset`. Returns where the next may start. */
export function writePageFrame(
  memory: FrameMemory,
  at: number,
  { streamId, nextOffset }: { readonly streamId: number; readonly nextOffset: number },
  page: EntryRange,
  timestamp: number,
): number {
  const record = at + FRAME_HEADER_BYTES;
  const end = writeEntries(memory.bytes, record + SPARSE_RECORD_HEADER_BYTES, page);
  const userBytes = end - record - SPARSE_RECORD_HEADER_BYTES;
  const offsetSpan = positionsIn(page);
  const word = record >>> 2;
  memory.words[word] = userBytes;
  memory.words[word + 1] = ABSENT;
  memory.words[word + 2] = 0;
  memory.words[word + 3] = offsetSpan - 1;
  return finishFrame(memory, at, padRecord(memory.bytes, record, end), {
    streamId,
    firstOffset: nextOffset,
    timestamp,
    recordCount: 1,
    offsetSpan,
    epoch: 0,
    userBytes,
    kind: FRAME_KIND.records,
    flags: FRAME_FLAG.sparse,
    extensionBytes: 0,
  });
}

function writeVarint(bytes: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = (rest & 127) | 128;
  bytes[at] = rest;
  return at + 1;
}

function corrupt(problem: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', `the index of a feed has ${problem}`);
}
