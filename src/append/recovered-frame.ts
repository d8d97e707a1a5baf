/** Puts a frame that recovery found in the ring into the memtable. */
import type { Memtable } from '../memtable/memtable.ts';
import { FRAME_KIND } from '../record/frame-format.ts';
import type { FrameHeader } from '../record/frame-reader.ts';

/** `position`: of the frame in the log. */
export function indexRecovered(memtable: Memtable, header: FrameHeader, position: number): void {
  const { kind, streamId, firstOffset } = header;
  if (kind === FRAME_KIND.truncation) memtable.truncate(streamId, firstOffset, position);
  else if (header.offsetSpan > 0) memtable.add(streamId, firstOffset, position);
}
