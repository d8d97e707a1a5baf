/**
 * What the frames of one stream in a slot generation come to: which of them hold, where a truncation shortened one, and
 * the tracking they carry. Pure.
 */
import { readUint64 } from '../base/bytes.ts';
import { FRAME_FIELD, FRAME_FLAG, FRAME_HEADER_BYTES, FRAME_KIND } from '../record/frame-format.ts';
import { readFrameHeader } from '../record/frame-reader.ts';
import { trackingIn } from '../record/tracking-frames.ts';
import { hashPublisher, isSamePublisher, type TrackingEntry } from '../record/tracking-format.ts';
import { coalesce } from '../record/tracking-state.ts';

/** The stream goes on at `nextOffset`, which lies in older segments. */
export interface StreamTruncation {
  readonly nextOffset: number;
  readonly epoch: number;
}

export interface SettledFrames {
  /** Those with offsets, as indexes of the ring. A slot generation may have too many for an object each. */
  readonly frames: readonly number[];
  /** By frame: the offset where a truncation ended it. Absent without a truncation. */
  readonly truncatedAt?: ReadonlyMap<number, number> | undefined;
  /** Whether the stream is the index of a feed. */
  readonly hasPages?: boolean;
  /** Of the first frame; `nextOffset` without one. */
  readonly firstOffset: number;
  /** Where the stream goes on behind these frames. */
  readonly nextOffset: number;
  /** Epoch of the last of them. */
  readonly epoch: number;
  /** Last entry of each reference. */
  readonly tracking: readonly TrackingEntry[];
  /** The deepest truncation into what older segments hold; `undefined` when there is none. */
  readonly truncation: StreamTruncation | undefined;
}

/** `positions` are in log order, and there is at least one. */
export function settleFrames(view: DataView, positions: readonly number[]): SettledFrames {
  const frames: number[] = [];
  const tracked: number[] = [];
  let truncatedAt: Map<number, number> | undefined;
  let truncation: StreamTruncation | undefined;
  let flags = 0;
  for (let index = 0; index < positions.length; index += 1) {
    const at = positions[index] as number;
    const kind = view.getUint8(at + FRAME_FIELD.kind);
    flags |= view.getUint8(at + FRAME_FIELD.flags);
    if (kind !== FRAME_KIND.records || extensionBytesAt(view, at) > 0) tracked.push(at);
    if (kind === FRAME_KIND.truncation) {
      const end = nextOffsetAt(view, at);
      const deepest = Math.min(end, truncation?.nextOffset ?? end);
      truncatedAt ??= new Map();
      if (truncate(view, frames, truncatedAt, end)) truncation = { nextOffset: deepest, epoch: epochAt(view, at) };
    } else if (view.getUint32(at + FRAME_FIELD.offsetSpan, true) > 0) frames.push(at);
  }
  const last = positions[positions.length - 1] as number;
  const nextOffset = nextOffsetAt(view, last);
  return {
    frames,
    truncatedAt,
    // In a ring, only the pages of feeds are sparse.
    hasPages: (flags & FRAME_FLAG.sparse) !== 0,
    firstOffset: frames[0] === undefined ? nextOffset : firstOffsetAt(view, frames[0]),
    nextOffset,
    epoch: epochAt(view, last),
    tracking: tracked.length === 0 ? [] : trackingOf(view, tracked),
    truncation,
  };
}

/** Each record of a publisher may have its own tag. Only the last one holds, so the others are not decoded. */
function trackingOf(view: DataView, tracked: readonly number[]): TrackingEntry[] {
  const newestFirst: TrackingEntry[][] = [];
  const tags = new Map<number, number>();
  for (let index = tracked.length - 1; index >= 0; index -= 1) {
    const at = tracked[index] as number;
    const tag = at + FRAME_HEADER_BYTES;
    const length = view.getUint8(at + FRAME_FIELD.kind) === FRAME_KIND.records ? extensionBytesAt(view, at) : 0;
    const hash = hashPublisher(view, tag, length);
    const later = length > 0 ? tags.get(hash) : undefined;
    if (later !== undefined && isSamePublisher(view, tag, length, later)) continue;
    const entries = trackingIn(view, at, readFrameHeader(view, at));
    if (length > 0 && entries.length > 0) tags.set(hash, tag);
    newestFirst.push(entries);
  }
  return coalesce(newestFirst.reverse().flat());
}

/**
 * The frames in pieces that start at the ascending `splits`, which lie between frames. The pieces carry no tracking.
 */
export function splitFrames(view: DataView, settled: SettledFrames, splits: readonly number[]): SettledFrames[] {
  const pieces: number[][] = [];
  let passed = 0;
  for (const at of settled.frames) {
    const before = passed;
    while ((splits[passed] ?? Infinity) <= firstOffsetAt(view, at)) passed += 1;
    if (passed > before || pieces.length === 0) pieces.push([at]);
    else pieces.at(-1)?.push(at);
  }
  return pieces.map((frames) => {
    const firstOffset = firstOffsetAt(view, frames[0] as number);
    const nextOffset = nextOffsetAt(view, frames.at(-1) as number);
    return { ...settled, frames, firstOffset, nextOffset, tracking: [], truncation: undefined };
  });
}

/**
 * Removes what lies at or behind `nextOffset`. Returns whether the truncation reaches the start of these frames or
 * before.
 */
function truncate(view: DataView, frames: number[], truncatedAt: Map<number, number>, nextOffset: number): boolean {
  while (frames.length > 0 && firstOffsetAt(view, frames.at(-1) as number) >= nextOffset) frames.pop();
  const last = frames.at(-1);
  if (last === undefined) return true;
  if (nextOffset < (truncatedAt.get(last) ?? nextOffsetAt(view, last))) truncatedAt.set(last, nextOffset);
  return false;
}

function firstOffsetAt(view: DataView, at: number): number {
  return readUint64(view, at + FRAME_FIELD.firstOffset);
}

function nextOffsetAt(view: DataView, at: number): number {
  return firstOffsetAt(view, at) + view.getUint32(at + FRAME_FIELD.offsetSpan, true);
}

function epochAt(view: DataView, at: number): number {
  return view.getUint32(at + FRAME_FIELD.epoch, true);
}

function extensionBytesAt(view: DataView, at: number): number {
  return view.getUint16(at + FRAME_FIELD.extensionBytes, true);
}
