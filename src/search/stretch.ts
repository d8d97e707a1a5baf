/** A stretch, and the lookup that tells which of its offsets still exist and where they lie. */
import type { FoundRun } from '../coordinator/coordinator.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { NOTHING_STORED } from '../read/cursor.ts';
import type { TimeRange } from '../record/frame-times.ts';
import type { Place, Scope } from './scope.ts';

/** The most questions in one lookup. A directory's coordinator answers them without a turn of the event loop. */
export const QUESTIONS_MAX = 512;
/** Looking up a stream or a run takes as long as reading this many bytes. */
const LOOKUP_COST = 512;

export interface SearchedStream {
  readonly streamId: number;
  readonly name: string;
  readonly rank: number;
  /** The log start at the last lookup, or `Infinity` if the stream was deleted. */
  logStart: number;
  /** When that lookup began, in the count of `Removals.trims` and in that of the store's polls. */
  trimsSeen: number;
  pollsSeen: number;
}

/** The offsets [`from`, `to`) of a stream. There are none if `from` is at or above `to`. */
export interface Offsets {
  readonly stream: SearchedStream;
  from: number;
  to: number;
}

/** As a `Place`, a stretch is its start. It must not be changed while it is in a heap. */
export class Stretch implements Offsets, Place, TimeRange {
  readonly stream: SearchedStream;
  from: number;
  to: number;
  firstTimestamp: number;
  lastTimestamp: number;
  /** The run that held all of its offsets at the last lookup, or `undefined` if the memtable did. */
  run: FoundRun | undefined;
  /** Sets the size of its next visit. It is about the uncompressed bytes that the earlier ones have read. */
  visitedBytes: number = 0;
  readonly #reverse: boolean;

  constructor(reverse: boolean, stream: SearchedStream, from: number, to: number, times: TimeRange) {
    this.#reverse = reverse;
    this.stream = stream;
    this.from = from;
    this.to = to;
    this.firstTimestamp = times.firstTimestamp;
    this.lastTimestamp = times.lastTimestamp;
  }

  get timestamp(): number {
    return this.#reverse ? this.lastTimestamp : this.firstTimestamp;
  }

  get rank(): number {
    return this.stream.rank;
  }

  get offset(): number {
    return this.#reverse ? this.to - 1 : this.from;
  }

  /** Whether it may hold a record that the search still wants. */
  isWanted(scope: Scope): boolean {
    if (this.from >= this.to || scope.isTooFar(this.timestamp)) return false;
    const { name } = this.stream;
    if (this.#reverse) return scope.isAhead(this.firstTimestamp, name, this.from);
    return scope.isAhead(this.lastTimestamp, name, this.to - 1);
  }
}

/** Whether the first of these offsets is read from the memtable. */
export function isUnflushed({ context }: Scope, { stream, from }: Offsets): boolean {
  return from >= (context.tail.unflushed.firstOffset(stream.streamId) ?? Infinity);
}

/**
 * Asks the coordinator about all ranges in one request. It narrows each range to the durable offsets that still exist,
 * and returns up to `maxRuns` runs for each, from its first offset on and without their void offsets. A range that is
 * left with offsets, but neither has a run nor is unflushed, has met a flush or a truncation and must be asked again.
 */
export async function lookUp(scope: Scope, ranges: readonly Offsets[], maxRuns: number): Promise<FoundRun[][]> {
  const { coordinator, removals, tail, shared } = scope.context;
  const trims = removals.trims.now();
  const polls = removals.count - removals.own;
  const truncations = removals.truncations.now();
  // A flush may empty the memtable after the coordinator has answered, and then neither would show those records.
  const inMemory = ranges.map(({ stream }) => tail.durableNextOffset(stream.streamId, NOTHING_STORED));
  const questions = ranges.map(({ stream, from }) => ({ streamId: stream.streamId, fromOffset: from }));
  const answers = await coordinator.findManyRuns(questions, { maxRuns, maxBytes: Number.MAX_SAFE_INTEGER });
  const found = ranges.map((range, at) => {
    const { stream } = range;
    const answer = answers[at];
    stream.trimsSeen = trims;
    stream.pollsSeen = polls;
    stream.logStart = typeof answer === 'object' ? Math.max(stream.logStart, answer.firstOffset) : Infinity;
    range.from = Math.max(range.from, stream.logStart);
    // The tail may have forgotten a truncation that was flushed during the lookup, and could not tell what is void.
    if (typeof answer !== 'object' || removals.truncations.hasChangedSince(stream.streamId, truncations)) return [];
    // The streams of a shared store are never truncated.
    if (shared && range.to !== Infinity && answer.nextOffset < range.to) throw behind();
    range.to = Math.min(range.to, Math.max(inMemory[at] as number, tail.durableNextOffset(stream.streamId, answer)));
    const end = Math.min(range.to, tail.unflushed.voidFrom(stream.streamId, answer.epoch));
    return answer.runs
      .filter((run) => Math.max(range.from, run.firstOffset) < end)
      .map((run) => (run.endOffset > end ? { ...run, endOffset: end } : run));
  });
  await scope.scanned(LOOKUP_COST * found.reduce((sum, runs) => sum + 1 + runs.length, 0));
  return found;
}

function behind(): MillraceError {
  const message = 'the coordinator answered with an older state than the one that the search began with: try again';
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details: { reason: 'standby behind' } });
}
