/** Every stream of a filling becomes a run, and the runs of a segment are on the heap together as it is committed. */
import { oldSpaceBytes, spareHeapBytes } from '../limits/heap.ts';
import { HELD_STREAMS_MAX } from '../limits/limits.ts';

/** A run takes 300 bytes, two fillings may share a segment, and the memtable holds the following ones meanwhile. */
const STREAM_HEAP_BYTES: number = 2_048;
const HEAP_BYTES: number = oldSpaceBytes();
/** A filling may always count on this much of the heap. It fits between the limit on handles and that of V8. */
const LEAST_SHARE: number = 1 / 64;

/** Whether a filling with so many streams should end although it has room. */
export function isCrowded(
  streams: number,
  heapBytes: number = HEAP_BYTES,
  spareBytes: (heapBytes: number) => number = spareHeapBytes,
): boolean {
  const bytes = streams * STREAM_HEAP_BYTES;
  return streams > HELD_STREAMS_MAX || (bytes > heapBytes * LEAST_SHARE && bytes > spareBytes(heapBytes));
}
