/**
 * Copies a segment and verifies its checksums on the way, so that corruption is never copied. The copy can be assigned
 * to another store, which changes only the header and the footer, because chunks carry no store id.
 */
import { viewOf } from '../base/bytes.ts';
import { xxh64 } from '../codec/checksum.ts';
import { STREAM_READ_BYTES } from './chunk-stream.ts';
import { segmentCorrupt } from './errors.ts';
import { parseTail } from './footer-parser.ts';
import {
  type ExpectedSegment,
  FOOTER_FIELD,
  HEADER_CHECKED_FROM,
  HEADER_FIELD,
  SEGMENT_HEADER_BYTES,
  TAIL_BYTES,
  TAIL_CHECKED_TO,
  TAIL_FIELD,
} from './format.ts';
import { parseSegmentHeader } from './header.ts';
import { PagedOutput } from './paged-output.ts';
import { SegmentReader } from './reader.ts';
import type { SegmentSink } from './sink.ts';
import { readRange, type SegmentSource } from './source.ts';

/** A copy that is complete and durable. */
export interface CopiedSegment {
  readonly bytes: number;
  /** The checksum of the copy's footer. It differs from the original's if the store id does. */
  readonly checksum: bigint;
}

/**
 * Copies the segment to `sink` and commits it. The copy gets `storeId`, or by default the original's store id. Throws
 * as `SegmentReader.open` does, also for a corrupt header or chunk, or with an error of the sink. It aborts the sink
 * first.
 */
export async function copySegment(
  source: SegmentSource,
  expected: ExpectedSegment,
  sink: SegmentSink,
  storeId?: Uint8Array,
): Promise<CopiedSegment> {
  const output = new PagedOutput(sink);
  try {
    const checksum = await copyContent(await heldIfSmall(source, expected), expected, output, storeId);
    await output.finish();
    return { bytes: await sink.commit(), checksum };
  } catch (error) {
    await output.abandon();
    await sink.abort();
    throw error;
  }
}

/**
 * Whether the segment in `source` was copied from an original that had this `storeId` and this footer `checksum`. The
 * copy may have another store id, so its footer is hashed with the original's id put back. `position` is where the
 * footer begins.
 */
export async function isCopyOf(
  source: SegmentSource,
  position: number,
  { objectKey, storeId, checksum }: Required<ExpectedSegment> & { readonly storeId: Uint8Array },
): Promise<boolean> {
  const end = await readRange(source, objectKey, position, source.size - position);
  return checksumOf(ownFooter(end, storeId)) === checksum;
}

/** Reads a small segment into memory whole, so that copying it takes only one request. */
async function heldIfSmall(source: SegmentSource, { objectKey }: ExpectedSegment): Promise<SegmentSource> {
  const { size } = source;
  if (size > STREAM_READ_BYTES) return source;
  const bytes = await readRange(source, objectKey, 0, size);
  return { size, read: async (position, length) => bytes.subarray(position, position + length) };
}

async function copyContent(
  source: SegmentSource,
  expected: ExpectedSegment,
  output: PagedOutput,
  storeId: Uint8Array | undefined,
): Promise<bigint> {
  const { objectKey } = expected;
  const reader = await SegmentReader.open(source, expected);
  const header = await readRange(source, objectKey, 0, SEGMENT_HEADER_BYTES);
  parseSegmentHeader(header, expected);
  await output.putAll(storeId === undefined ? header : ownHeader(header, storeId));
  for await (const chunk of reader.allChunks()) await output.putAll(chunk.bytes);
  const { position, checksum } = reader.footer;
  await output.putAll(new Uint8Array(position - output.position));
  const end = await readRange(source, objectKey, position, source.size - position);
  // The footer was just read a second time, so the checks of `SegmentReader.open` do not cover these bytes. Check them
  // again.
  parseTail(end, source.size, objectKey);
  if (checksumOf(end) !== checksum || storedChecksum(end) !== checksum)
    throw segmentCorrupt(objectKey, position, 'the footer differs between two reads');
  const footer = storeId === undefined ? end : ownFooter(end, storeId);
  await output.putAll(footer);
  return storedChecksum(footer);
}

/** Computes the footer's checksum. `end` holds the footer and the tail. */
function checksumOf(end: Uint8Array): bigint {
  return xxh64(end.subarray(0, end.length - TAIL_BYTES + TAIL_CHECKED_TO));
}

function storedChecksum(end: Uint8Array): bigint {
  return viewOf(end).getBigUint64(end.length - TAIL_BYTES + TAIL_FIELD.checksum, true);
}

function ownHeader(original: Uint8Array, storeId: Uint8Array): Uint8Array {
  const header = new Uint8Array(original);
  header.set(storeId, HEADER_FIELD.storeId);
  viewOf(header).setBigUint64(HEADER_FIELD.checksum, xxh64(header.subarray(HEADER_CHECKED_FROM)), true);
  return header;
}

/** Returns a copy of `original`, which holds the footer and the tail, with `storeId` and a new checksum. */
function ownFooter(original: Uint8Array, storeId: Uint8Array): Uint8Array {
  const end = new Uint8Array(original);
  const tail = end.length - TAIL_BYTES;
  end.set(storeId, FOOTER_FIELD.storeId);
  viewOf(end).setBigUint64(tail + TAIL_FIELD.checksum, checksumOf(end), true);
  return end;
}
