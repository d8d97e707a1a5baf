/** Open streams live on the JavaScript heap, whose exhaustion ends the process. One more is refused before that. */
import { MillraceError } from '../errors/millrace-error.ts';
import { usedOldBytes } from '../limits/heap.ts';
import { MIB } from '../limits/limits.ts';

/** About what an open stream takes, and its tracker besides. */
const STREAM_HEAP_BYTES = 400;
const TRACKER_HEAP_BYTES = 1_536;
/** Kept free towards the code that the first flush loads, which matters in a small heap. */
const FLUSH_HEAP_BYTES: number = MIB;
/**
 * Both must be exceeded. V8 collects before half of the free heap is garbage, so streams that only await their
 * collection cannot exceed the first share in a heap that exceeds the second.
 */
const OPEN_SHARE = 0.25;
const USED_SHARE = 0.75;
const UNFLUSHED_SHARE = 0.05;

export interface OpenCounts {
  readonly streams: number;
  readonly trackers: number;
}

/** Whether so many streams, open only because their tracking is unflushed, should be flushed before more are opened. */
export function needsFlush(unflushed: number, heapBytes: number): boolean {
  return unflushed * (STREAM_HEAP_BYTES + TRACKER_HEAP_BYTES) > heapBytes * UNFLUSHED_SHARE;
}

/** Throws unless the stream may be opened in a heap of `heapBytes`. */
export function checkRoomToOpen(
  name: string,
  { streams, trackers }: OpenCounts,
  heapBytes: number,
  usedBytes: () => number = usedOldBytes,
): void {
  if (streams * STREAM_HEAP_BYTES + trackers * TRACKER_HEAP_BYTES <= heapBytes * OPEN_SHARE) return;
  if (usedBytes() + FLUSH_HEAP_BYTES <= heapBytes * USED_SHARE) return;
  throw new MillraceError(
    'ERR_MILLRACE_TOO_MANY_STREAMS',
    `cannot open stream ${name}: ${streams} streams are open, and the heap of ${Math.round(heapBytes / MIB)} MiB is ` +
      'nearly full: drop handles, or start Node with a larger --max-old-space-size',
    { details: { stream: name, openStreams: streams, heapBytes } },
  );
}
