/** Every stream of a filling becomes a run, and the runs of a segment are on the heap together as it is committed. */
import { oldSpaceBytes, usedOldBytes } from '../limits/heap.ts';
import { HELD_STREAMS_MAX } from '../limits/limits.ts';

/** So many fit any heap. */
const STREAMS_MIN: number = 8_000;
/** A run takes 300 bytes, two fillings may share a segment, and the memtable holds the following ones meanwhile. */
const STREAM_HEAP_BYTES: number = 2_048;
const HEAP_BYTES: number = oldSpaceBytes();

/** Whether a filling with so many streams should end although it has room. */
export function isCrowded(streams: number, freeBytes: () => number = freeHeapBytes): boolean {
  return streams > HELD_STREAMS_MAX || (streams > STREAMS_MIN && streams * STREAM_HEAP_BYTES > freeBytes());
}

function freeHeapBytes(): number {
  return HEAP_BYTES - usedOldBytes();
}
