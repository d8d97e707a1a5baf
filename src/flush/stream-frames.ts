/**
 * Pure functions that *settle* one stream's frames in a flush. They apply the truncations among the frames to find
 * which records remain, and collect the tracking that the frames carry.
 */
import { readUint64 } from '../base/bytes.ts';
import { FRAME_FIELD, FRAME_FLAG, FRAME_HEADER_BYTES, FRAME_KIND } from '../record/frame-format.ts';
import { readFrameHeader } from '../record/frame-reader.ts';
import { trackingIn } from '../record/tracking-frames.ts';
import { hashPublisher, isSamePublisher, type TrackingEntry } from '../record/tracking-format.ts';
import { coalesce } from '../record/tracking-state.ts';

/** A truncation that may reach into older segments. The stream continues at `nextOffset`, under the new `epoch`. */
export interface StreamTruncation {
  readonly nextOffset: number;
  readonly epoch: number;
}

export interface SettledFrames {
  /**
   * The ring positions of the remaining frames that cover offsets. They are plain numbers, because a slot generation
   * may have too many frames to create an object for each.
   */
  readonly frames: readonly number[];
  /**
   * For each frame that a truncation shortened, by position, the offset at which it now ends. The map is absent if the
   * frames hold no truncation.
   */
  readonly truncatedAt?: ReadonlyMap<number, number> | undefined;
  /** Whether the stream is the index of a feed. */
  readonly hasPages?: boolean;
  /** The first offset of the first remaining frame, or `nextOffset` if no frame remains. */
  readonly firstOffset: number;
  /** The stream's next offset after these frames. */
  readonly nextOffset: number;
  /** The stream's epoch after these frames. */
  readonly epoch: number;
  /** The latest tracking entry of each consumer and publisher, after an entry for the lowest truncation, if any. */
  readonly tracking: readonly TrackingEntry[];
  /**
   * Of the truncations that may reach into older segments, the lowest offset and the latest epoch, if there are any.
   */
  readonly truncation: StreamTruncation | undefined;
}

/** `positions` must be in the order in which the frames were appended, and must not be empty. */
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
    // A sparse frame has gaps between its offsets. In the ring, only the frames of a feed's index have that flag.
    hasPages: (flags & FRAME_FLAG.sparse) !== 0,
    firstOffset: frames[0] === undefined ? nextOffset : firstOffsetAt(view, frames[0]),
    nextOffset,
    epoch: epochAt(view, last),
    tracking: tracked.length === 0 ? [] : trackingOf(view, tracked),
    truncation,
  };
}

/**
 * Returns the latest tracking entry of each reference. A publisher's frame has a *tag* with the publisher's name and
 * last publishing id, and there may be one frame for each record. Only each publisher's last tag matters, so the frames
 * are walked backwards and its earlier tags are not decoded.
 */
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
 * Divides the frames into groups, each of which becomes a run. A new group starts at each offset in `splits`, which
 * must ascend and must not fall inside a frame. The groups carry no tracking.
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
 * Removes the records from `nextOffset` on. Returns true if no frame is left, in which case the truncation may also
 * reach into older segments.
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
