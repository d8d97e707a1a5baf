/** The time range of a frame in the ring. Timestamps need not ascend, so it takes a pass over the records. */
import { MillraceError } from '../errors/millrace-error.ts';
import type { FrameHeader } from './frame-reader.ts';
import { walkRecords } from './record-walk.ts';

/** The smallest and the largest timestamp; `Infinity` and `-Infinity` without records. */
export interface TimeRange {
  firstTimestamp: number;
  lastTimestamp: number;
}

export function frameTimes(view: DataView, at: number, header: FrameHeader): TimeRange {
  const range = { firstTimestamp: Infinity, lastTimestamp: -Infinity };
  walkRecords(view, at, header, corrupt, ({ timestamp }) => {
    range.firstTimestamp = Math.min(range.firstTimestamp, timestamp);
    range.lastTimestamp = Math.max(range.lastTimestamp, timestamp);
  });
  return range;
}

function corrupt(problem: string, at: number): MillraceError {
  return new MillraceError('ERR_MILLRACE_WAL_CORRUPT', `an unflushed frame has ${problem} at ${at}`);
}
