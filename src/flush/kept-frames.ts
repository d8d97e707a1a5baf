/**
 * After the coordinator has refused some runs of a diskless store, their records are flushed again. Left out are
 * duplicates, and the records of a publisher whose ids conflict with another process. These pure functions copy the
 * frames of the records that are kept, and renumber their offsets to close the gaps.
 */
import { assert } from '../base/assert.ts';
import { alignUp, viewOf, writeUint64 } from '../base/bytes.ts';
import {
  ABSENT,
  FRAME_ALIGNMENT,
  FRAME_FIELD,
  FRAME_FLAG,
  FRAME_HEADER_BYTES,
  paddedRecord,
  RECORD_HEADER_BYTES,
} from '../record/frame-format.ts';
import { type FrameHeader, readFrameHeader } from '../record/frame-reader.ts';
import { headerCount, keyFieldBytes, prefixBytes } from '../record/header-format.ts';
import type { StreamFrames } from './slot-frames.ts';

/**
 * The records with local offsets from `from` up to but excluding `to` are kept, and are renumbered to start at `at`.
 * The range may begin inside a frame, but must not end inside one.
 */
export interface KeptRange {
  readonly from: number;
  readonly to: number;
  readonly at: number;
}

/** By stream id, the runs to write, each as a list of ranges. Runs and ranges are in ascending order. */
export type KeptRuns = ReadonlyMap<number, readonly (readonly KeptRange[])[]>;

export interface Frames {
  readonly bytes: Uint8Array;
  readonly groups: Iterable<StreamFrames>;
}

export function keptFrames(source: Frames, kept: KeptRuns): Frames {
  const view = viewOf(source.bytes);
  const wanted = [...source.groups].filter(({ streamId }) => kept.has(streamId));
  const sizes = wanted.flatMap(({ positions }) => positions.map((at) => readFrameHeader(view, at).frameBytes));
  const bytes = new Uint8Array(sizes.reduce((sum, size) => sum + size, 0));
  let end = 0;
  const groups = wanted.map(({ streamId, positions }) => {
    const ranges = kept.get(streamId)?.flat() ?? [];
    const copies: number[] = [];
    let index = 0;
    for (const at of positions) {
      const header = readFrameHeader(view, at);
      const nextOffset = header.firstOffset + header.offsetSpan;
      while ((ranges[index]?.to ?? Infinity) <= header.firstOffset) index += 1;
      const range = ranges[index];
      if (range === undefined || header.recordCount === 0 || nextOffset <= range.from) continue;
      assert(nextOffset <= range.to, 'the duplicates in a frame are at its front');
      copies.push(end);
      end += copyFrame(source.bytes.subarray(at), header, range, bytes.subarray(end));
    }
    return { streamId, positions: copies };
  });
  return { bytes, groups };
}

/**
 * Copies the frame without its records before `range`, and returns the size of the copy. A publisher's frame also holds
 * the publishing id of its last record. That id needs no change, because the last record is always kept.
 */
function copyFrame(frame: Uint8Array, header: FrameHeader, range: KeptRange, copy: Uint8Array): number {
  const view = viewOf(frame);
  const skipped = Math.max(0, range.from - header.firstOffset);
  const head = FRAME_HEADER_BYTES + header.extensionBytes;
  let start = head;
  let end = head;
  let userBytes = 0;
  let flags = header.flags & ~FRAME_FLAG.headers;
  for (let index = 0; index < header.recordCount; index += 1) {
    const valueBytes = view.getUint32(end, true);
    const keyWord = view.getUint32(end + 4, true);
    const content = (valueBytes === ABSENT ? 0 : valueBytes) + keyFieldBytes(keyWord);
    end += paddedRecord(RECORD_HEADER_BYTES + content);
    if (index < skipped) {
      start = end;
      continue;
    }
    if (headerCount(keyWord) > 0) flags |= FRAME_FLAG.headers;
    userBytes += content - prefixBytes(headerCount(keyWord));
  }
  copy.set(frame.subarray(0, head));
  copy.set(frame.subarray(start, end), head);
  const frameBytes = alignUp(head + end - start, FRAME_ALIGNMENT);
  const out = viewOf(copy);
  out.setUint32(FRAME_FIELD.frameBytes, frameBytes, true);
  writeUint64(out, FRAME_FIELD.firstOffset, header.firstOffset + skipped - range.from + range.at);
  out.setUint32(FRAME_FIELD.recordCount, header.recordCount - skipped, true);
  out.setUint32(FRAME_FIELD.offsetSpan, header.recordCount - skipped, true);
  out.setUint32(FRAME_FIELD.userBytes, userBytes, true);
  out.setUint8(FRAME_FIELD.flags, flags);
  return frameBytes;
}
