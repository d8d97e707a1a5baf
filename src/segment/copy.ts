/**
 * Copies a segment, holding every byte against its checksums on the way, so that corruption is never copied. The copy
 * may be given to another store: chunks carry no store id, only the header and the footer do.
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
  /** Of its footer: another one than the original's where the store id differs. */
  readonly checksum: bigint;
}

/**
 * Copies the segment to `sink` and commits it; `storeId` says whose the copy is, by default the original's.
 * Throws `ERR_MILLRACE_SEGMENT_CORRUPT`, `ERR_MILLRACE_FOREIGN_FILE`, and what source and sink throw; the sink is
 * aborted then.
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

/** Whether a segment, whose footer is at `position`, was copied from the one with that store id and checksum. */
export async function isCopyOf(
  source: SegmentSource,
  position: number,
  { objectKey, storeId, checksum }: Required<ExpectedSegment> & { readonly storeId: Uint8Array },
): Promise<boolean> {
  const end = await readRange(source, objectKey, position, source.size - position);
  return checksumOf(ownFooter(end, storeId)) === checksum;
}

/** A small segment takes one request in all. */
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
  // These are not the bytes that the reader has checked.
  parseTail(end, source.size, objectKey);
  if (checksumOf(end) !== checksum || storedChecksum(end) !== checksum)
    throw segmentCorrupt(objectKey, position, 'the footer differs between two reads');
  const footer = storeId === undefined ? end : ownFooter(end, storeId);
  await output.putAll(footer);
  return storedChecksum(footer);
}

/** `end`: footer and tail. */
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

/** `original`: footer and tail. */
function ownFooter(original: Uint8Array, storeId: Uint8Array): Uint8Array {
  const end = new Uint8Array(original);
  const tail = end.length - TAIL_BYTES;
  end.set(storeId, FOOTER_FIELD.storeId);
  viewOf(end).setBigUint64(tail + TAIL_FIELD.checksum, checksumOf(end), true);
  return end;
}
