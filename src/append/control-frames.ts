/**
 * Places the frames that hold no records: tracking updates and truncations. Both `place` functions return false if the
 * ring is full, and the lane calls them again later.
 */
import { MillraceError } from '../errors/millrace-error.ts';
import { FRAME_KIND } from '../record/frame-format.ts';
import type { FrameAppender, WritableStreamState } from './frame-appender.ts';

/** Supplies tracking frames that enter the log one after the other, with no other call in between. */
export interface TrackingSource {
  /**
   * Returns the next frame's content, or `undefined` if none is left. The lane asks only when the call's turn has come.
   * If the ring is full, it asks again later without calling `placed`.
   */
  next(): Uint8Array | undefined;
  /** Called when the content that `next` last returned is in the log. */
  placed(): void;
}

const NO_CONTENT = new Uint8Array(0);

export function placeTracking(appender: FrameAppender, stream: WritableStreamState, source: TrackingSource): boolean {
  const { nextOffset, epoch } = stream;
  for (let content = source.next(); content !== undefined; content = source.next()) {
    if (!appender.appendControl(stream, FRAME_KIND.tracking, nextOffset, epoch, content)) return false;
    source.placed();
  }
  return true;
}

/** Throws when the stream ends below `nextOffset`. */
export function placeTruncation(
  appender: FrameAppender,
  stream: WritableStreamState,
  nextOffset: number,
  placed: (epoch: number) => void,
): boolean {
  if (nextOffset > stream.nextOffset) throw beyondEnd(nextOffset, stream.nextOffset);
  const epoch = stream.epoch + 1;
  if (!appender.appendControl(stream, FRAME_KIND.truncation, nextOffset, epoch, NO_CONTENT)) return false;
  stream.nextOffset = nextOffset;
  stream.epoch = epoch;
  placed(epoch);
  return true;
}

function beyondEnd(nextOffset: number, end: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `cannot truncate after offset ${nextOffset - 1}: the stream's next offset is ${end}`,
    { details: { nextOffset, end } },
  );
}
