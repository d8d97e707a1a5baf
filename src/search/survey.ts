/**
 * Divides the streams of a prefix into stretches. Each stream ends for the search where it ended at its first lookup,
 * so appends cannot keep a search going.
 */
import { KIB } from '../limits/limits.ts';
import { readFrameHeader } from '../record/frame-reader.ts';
import { frameTimes } from '../record/frame-times.ts';
import { userStreams } from '../stream/stream-listing.ts';
import type { Scope } from './scope.ts';
import { isUnflushed, lookUp, type Offsets, QUESTIONS_MAX, type SearchedStream, Stretch } from './stretch.ts';

/** The pages are large because PostgreSQL scans all names for each. */
const PAGE_STREAMS = 8_192;
/** The most runs in the answers of one lookup together. */
const RUNS_MAX = 4_096;
/** A stretch of the memtable has about this many bytes of frames. */
export const UNFLUSHED_BYTES: number = 128 * KIB;
/** Finding the times of a frame takes as long as reading this many bytes, beside those of the frame. */
const FRAME_COST = 64;

/** Yields the wanted stretches in groups. Each stream is first added to `streams`, at the index of its rank. */
export async function* survey(scope: Scope, prefix: string, streams: SearchedStream[]): AsyncGenerator<Stretch[]> {
  const unsurveyed: Offsets[] = [];
  for (let isLastPage = false; !isLastPage;) {
    const filter = { prefix, after: streams.at(-1)?.name, limit: PAGE_STREAMS };
    const page = await userStreams(scope.context.coordinator, filter);
    isLastPage = page.length < PAGE_STREAMS;
    for (const { streamId, name } of page) {
      const stream = { streamId, name, rank: streams.length, logStart: 0, trimsSeen: 0, pollsSeen: 0 };
      streams.push(stream);
      unsurveyed.push({ stream, from: 0, to: Infinity });
    }
    while (unsurveyed.length > 0) {
      const ranges = unsurveyed.splice(-QUESTIONS_MAX);
      yield await stretchesOf(scope, ranges);
      unsurveyed.push(...ranges.filter(({ from, to }) => from < to));
    }
  }
}

/** Returns the wanted stretches that one lookup finds at the front of the ranges, and moves each range past them. */
async function stretchesOf(scope: Scope, ranges: readonly Offsets[]): Promise<Stretch[]> {
  const found = await lookUp(scope, ranges, Math.floor(RUNS_MAX / ranges.length));
  const stretches: Stretch[] = [];
  for (const [at, range] of ranges.entries()) {
    for (const run of found[at] ?? []) {
      if (run.records > 0) stretches.push(new Stretch(scope.reverse, range.stream, range.from, run.endOffset, run));
      range.from = run.endOffset;
    }
    // The range has no end yet if its lookup must be repeated.
    while (range.from < range.to && range.to !== Infinity && isUnflushed(scope, range)) {
      const { stretch, cost } = unflushedStretch(scope, range);
      if (stretch.to <= range.from) break;
      stretches.push(stretch);
      range.from = stretch.to;
      await scope.scanned(cost);
    }
  }
  return stretches.filter((stretch) => stretch.isWanted(scope));
}

/** The memtable keeps no times, so this walks the records at the front of the range. */
function unflushedStretch(scope: Scope, { stream, from, to }: Offsets): { stretch: Stretch; cost: number } {
  const noTimes = { firstTimestamp: Infinity, lastTimestamp: -Infinity };
  const stretch = new Stretch(scope.reverse, stream, from, from, noTimes);
  let bytes = 0;
  let frames = 0;
  scope.context.tail.unflushed.visit(stream.streamId, from, to, (view, at) => {
    const header = readFrameHeader(view, at);
    const times = frameTimes(view, at, header);
    stretch.firstTimestamp = Math.min(stretch.firstTimestamp, times.firstTimestamp);
    stretch.lastTimestamp = Math.max(stretch.lastTimestamp, times.lastTimestamp);
    stretch.to = Math.min(to, header.firstOffset + header.offsetSpan);
    bytes += header.frameBytes;
    frames += 1;
    return bytes < UNFLUSHED_BYTES;
  });
  return { stretch, cost: bytes / 4 + frames * FRAME_COST };
}
