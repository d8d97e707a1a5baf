/**
 * A frame's **tombstone date**: a time by which key compaction had dropped every older record of its tombstones' keys.
 * It ends the frame's extension, alone or behind a publisher's tag, where readers of every format version skip it.
 */
import { readInt64, viewOf, writeInt64 } from '../base/bytes.ts';
import type { FilteredFrame } from './frame-filter.ts';
import { FRAME_FIELD, FRAME_HEADER_BYTES } from './frame-format.ts';
import type { FrameHeader } from './frame-reader.ts';
import { publisherExtensionBytes } from './tracking-format.ts';

const DATE_BYTES = 8;
/** Where a publisher's tag has the length of its reference. */
const REFERENCE_LENGTH_AT = 8;

/** Of the frame at `at`; `Infinity` if it has none. */
export function tombstoneDateOf(view: DataView, at: number, header: FrameHeader): number {
  const tagBytes = tagBytesOf(view, at, header);
  if (header.extensionBytes !== tagBytes + DATE_BYTES) return Infinity;
  // A truncation leaves zeros in place of a tag.
  return readInt64(view, at + FRAME_HEADER_BYTES + tagBytes) || Infinity;
}

/** A copy of the frame with this date in place of any other. */
export function withTombstoneDate(frame: FilteredFrame, date: number): FilteredFrame {
  const { header } = frame;
  const extensionBytes = tagBytesOf(frame.view, 0, header) + DATE_BYTES;
  const frameBytes = header.frameBytes - header.extensionBytes + extensionBytes;
  const recordsAt = FRAME_HEADER_BYTES + extensionBytes;
  const bytes = new Uint8Array(frameBytes);
  const view = viewOf(bytes);
  bytes.set(frame.bytes.subarray(0, recordsAt - DATE_BYTES));
  bytes.set(frame.bytes.subarray(FRAME_HEADER_BYTES + header.extensionBytes, header.frameBytes), recordsAt);
  writeInt64(view, recordsAt - DATE_BYTES, Math.ceil(date));
  view.setUint32(FRAME_FIELD.frameBytes, frameBytes, true);
  view.setUint16(FRAME_FIELD.extensionBytes, extensionBytes, true);
  return { bytes, view, header: { ...header, frameBytes, extensionBytes } };
}

function tagBytesOf(view: DataView, at: number, { extensionBytes }: FrameHeader): number {
  if (extensionBytes <= DATE_BYTES) return 0;
  const referenceBytes = view.getUint8(at + FRAME_HEADER_BYTES + REFERENCE_LENGTH_AT);
  return Math.min(extensionBytes, publisherExtensionBytes(referenceBytes));
}
