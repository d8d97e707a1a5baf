/**
 * The ids of one publisher that were refused. Deduplication compares with the last id only, so an id that passed a
 * refused one would make its retry look like a duplicate. Higher ids are therefore refused until the retry comes; if
 * the sender moves on instead, the gap is remembered and a late retry gets an error.
 */
import type { WritableStreamState } from '../append/frame-appender.ts';
import { required } from '../base/assert.ts';
import type { ErrorCode } from '../errors/codes.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { PUBLISHERS_MAX } from '../limits/limits.ts';
import type { IdRange } from '../tracking/stream-references.ts';

/** Milliseconds that a sender has for its retry before it counts as having dropped the refused ids. */
const RETRY_WINDOW = 5_000;
/** The same for a sender that is seen to retry: its backoff for the missing id may be long. */
const BACKOFF_WINDOW = 120_000;
/** Refused ids beyond this many count as dropped. */
const AWAITED_MAX: number = 2 ** 20;
/** At least this many of the latest gaps are remembered. */
const GAPS_KEPT = 65_536;

const EMPTY: IdRange = [Infinity, -Infinity];

/** Plain data: it moves to another thread with its stream. */
export interface RefusalState {
  /** Ids whose retry is expected, ascending. Those up to the publisher's last id have no effect. */
  awaited: number[];
  /** Why the latest of them was refused. */
  cause: { readonly code: ErrorCode; readonly message: string } | undefined;
  /** When the store last answered the sender, by the monotonic clock, which all threads share. */
  answeredAt: number;
  /** Covers the refused ids that higher ones may pass. */
  dropped: IdRange;
  /** Gaps between appended ids that hold a refused id, ascending. */
  gaps: IdRange[];
}

/** Where the refused ids of a stream are kept, by publisher; absent until there is one. */
export interface RefusalOwner extends WritableStreamState {
  refusals?: Map<string, RefusedIds> | undefined;
}

/** With one publisher too many, the one that was refused least recently is forgotten. */
export function refusalsOf(stream: RefusalOwner, reference: string): RefusedIds {
  stream.refusals ??= new Map();
  const refusals = stream.refusals.get(reference) ?? new RefusedIds(reference);
  stream.refusals.delete(reference);
  stream.refusals.set(reference, refusals);
  if (stream.refusals.size > PUBLISHERS_MAX) stream.refusals.delete(stream.refusals.keys().next().value as string);
  return refusals;
}

/** In all methods, `ids` ascend and `last` is the publisher's last id, or -1. */
export class RefusedIds {
  readonly state: RefusalState = { awaited: [], cause: undefined, answeredAt: -Infinity, dropped: EMPTY, gaps: [] };
  readonly #reference: string;
  /** When the retry window began; `undefined` until an id that must wait is offered. */
  #blockedSince: number | undefined;
  /** The sender let the retry window pass and has not retried since: it sheds load, and is not held back again. */
  #isShedding = false;
  /** The sender has resent one of the awaited ids. The highest does not count: it may want only its newest record. */
  #isRetrying = false;
  /**
   * Ids refused since a retry last failed. Only their retries may wait for a lower id: the sender of any other may be
   * waiting for its answer before it starts the next round.
   */
  readonly #latestRound = new Set<number>();
  /** Covers the ids that a conflict refused before the publisher had reached them in another process. */
  #unjudged = EMPTY;
  /** Covers those that it had reached, and whose records could not be looked up. */
  #unknown = EMPTY;
  /** Ids that a conflict refused and that hold another record or none, ascending. */
  readonly #contested: IdRange[] = [];

  constructor(reference: string) {
    this.#reference = reference;
  }

  /** Whether it holds no id back and remembers no gap. */
  get isEmpty(): boolean {
    const { awaited, dropped, gaps } = this.state;
    return (
      awaited.length === 0 &&
      gaps.length + this.#contested.length === 0 &&
      [dropped, this.#unjudged, this.#unknown].every(([from, to]) => from > to)
    );
  }

  /** A conflict with another process, which had reached `lastId`, has refused the ids. */
  conflicted([from, to]: IdRange, lastId: number): void {
    const [start, end] = this.#unjudged;
    this.#unjudged = [lastId >= from ? Math.min(lastId, to) + 1 : Math.min(start, from), Math.max(end, to)];
  }

  /** Unlike a gap, such an id may be stored, with the record of another process. */
  contest(ranges: readonly IdRange[]): void {
    const known = this.#contested;
    for (const [from, to] of ranges) {
      const start = partitionPoint(known, (range) => range[1] < from);
      const met = known.splice(start, partitionPoint(known, (range) => range[0] <= to) - start);
      known.splice(start, 0, [Math.min(from, met[0]?.[0] ?? from), Math.max(to, met.at(-1)?.[1] ?? to)]);
    }
    if (known.length > 2 * GAPS_KEPT) known.splice(0, known.length - GAPS_KEPT);
  }

  isContested(id: number): boolean {
    return (this.#contested[partitionPoint(this.#contested, ([, to]) => to < id)]?.[0] ?? Infinity) <= id;
  }

  isUnknown(id: number): boolean {
    return id >= this.#unknown[0] && id <= this.#unknown[1];
  }

  notFound([from, to]: IdRange): void {
    this.#unknown = [Math.min(this.#unknown[0], from), Math.max(this.#unknown[1], to)];
  }

  /**
   * The id up to which `ids` are duplicates without a look. Another process may have passed what a conflict refused, so
   * that goes to the coordinator again. `pending`: the last id that was appended here.
   */
  trusted(last: number, pending: number, ids: readonly number[]): number {
    const [from, to] = this.#unjudged;
    const first = from > to ? undefined : ids.find((id) => id >= from && id <= to && id > pending);
    return Math.min(last, (first ?? Infinity) - 1);
  }

  /** Whether it may hold an id back. */
  get isAwaiting(): boolean {
    return this.state.awaited.length > 0;
  }

  /** Whether an id above `last` and below `next` may have been refused. */
  isBetween(last: number, next: number): boolean {
    const { awaited, dropped } = this.state;
    const isAwaited = (awaited[countUpTo(awaited, last)] ?? Infinity) < next;
    return isAwaited || Math.max(last + 1, dropped[0]) <= Math.min(next - 1, dropped[1]);
  }

  /** Only a retryable error holds higher ids back. */
  refused(ids: readonly number[], error: unknown, at: number): void {
    if (!isMillraceError(error) || !error.retryable) {
      this.#giveUp(ids);
      return;
    }
    this.state.cause = { code: error.code, message: error.message };
    this.answered(at);
    if (ids.some((id) => this.#latestRound.has(id))) this.#latestRound.clear();
    this.#await(ids);
  }

  /** The store has refused or acknowledged an append: the retry window begins anew. */
  answered(at: number): void {
    this.state.answeredAt = Math.max(this.state.answeredAt, at);
    this.#blockedSince = undefined;
  }

  #giveUp(ids: readonly number[]): void {
    const { awaited } = this.state;
    const from = ids[0] ?? Infinity;
    const to = ids.at(-1) ?? -Infinity;
    const first = countUpTo(awaited, from - 1);
    awaited.splice(first, countUpTo(awaited, to) - first);
    this.drop([from, to]);
  }

  /**
   * The refused id that the new `ids` must not pass. `now` is absent while earlier appends are in flight: the sender
   * may be waiting for those before it retries.
   */
  missing(last: number, ids: readonly number[], now: number | undefined): number | undefined {
    const { awaited } = this.state;
    let next = countUpTo(awaited, last);
    const upToFirst = countUpTo(awaited, ids[0] ?? -1);
    const isResent = upToFirst > next && awaited[upToFirst - 1] === ids[0];
    if (isResent) {
      this.#isRetrying ||= upToFirst < awaited.length;
      if (this.#isRetrying || upToFirst === next + 1) this.#isShedding = false;
    }
    for (const id of ids) if (id === awaited[next]) next += 1;
    const missing = awaited[next];
    if (missing === undefined || missing > (ids.at(-1) ?? last)) return undefined;
    const window = this.#isRetrying ? BACKOFF_WINDOW : RETRY_WINDOW;
    if (now !== undefined) {
      // A retry may follow a backoff of any length, and those of lower ids are then about to come too.
      this.#blockedSince ??= isResent ? now : this.state.answeredAt;
      this.#isShedding ||= now - this.#blockedSince >= window;
    }
    if (!this.#isShedding) return missing;
    this.dropAll();
    return undefined;
  }

  mayWait(id: number): boolean {
    return this.#latestRound.has(id);
  }

  /** Refuses ids that would pass the `missing` one. */
  block(missing: number, ids: readonly number[]): MillraceError {
    const cause = required(this.state.cause, 'an awaited id has a cause');
    if (cause.code === 'ERR_MILLRACE_CONFLICT') this.conflicted([ids[0] as number, ids.at(-1) as number], -1);
    this.#await(ids);
    return new MillraceError(
      cause.code,
      `publisher ${this.#reference} must resend refused id ${missing} before higher ids (${cause.message})`,
      { details: { reference: this.#reference, refusedPublishingId: missing } },
    );
  }

  /** Throws if an id at or below the last one was skipped, not stored. */
  checkDuplicate(publishingId: number): void {
    const { gaps } = this.state;
    const gap = gaps[partitionPoint(gaps, ([, to]) => to < publishingId)];
    if (gap === undefined || gap[0] > publishingId) return;
    this.#isShedding = false;
    throw notStored(this.#reference, publishingId);
  }

  accepted(last: number, ids: readonly number[]): void {
    this.rewind((ids[0] as number) - 1);
    const { state } = this;
    const [from, to] = state.dropped;
    for (const id of ids) {
      if (id > last + 1 && id > from && last < to) addGap(state.gaps, [Math.max(last + 1, from), id - 1]);
      this.#latestRound.delete(id);
      last = id;
    }
    if (last >= to) state.dropped = EMPTY;
    this.#passUnjudged(ids[0] as number, last);
    const done = countUpTo(state.awaited, last);
    if (done === state.awaited.length) this.#isRetrying = false;
    if (2 * done > state.awaited.length) state.awaited.splice(0, done);
    this.#blockedSince = undefined;
  }

  /** Those in the range are judged at their commit. Lower ones cannot follow them there. */
  #passUnjudged(first: number, last: number): void {
    const [from, to] = this.#unjudged;
    if (last < from) return;
    if (first > from) this.notFound([from, Math.min(to, first - 1)]);
    this.#unjudged = last < to ? [last + 1, to] : EMPTY;
  }

  /** The ids above `last` were truncated or not committed: gaps among them can be filled again. */
  rewind(last: number): void {
    const { gaps } = this.state;
    if ((gaps.at(-1)?.[1] ?? last) <= last) return;
    for (const gap of gaps.splice(partitionPoint(gaps, ([, to]) => to <= last))) this.drop(gap);
  }

  /** No retry is expected any more. */
  dropAll(): void {
    this.#giveUp(this.state.awaited);
    this.#isRetrying = false;
    this.#latestRound.clear();
  }

  /** The state for the thread that has the stream now, and awaits the retries from here on. */
  handOver(): RefusalState {
    const state = structuredClone(this.state);
    this.dropAll();
    return state;
  }

  /** Takes over the state of the thread that had the stream before. */
  merge({ awaited, cause, answeredAt, dropped, gaps }: RefusalState): void {
    this.#await(awaited);
    this.drop(dropped);
    this.state.cause ??= cause;
    this.answered(answeredAt);
    if (gaps.length > 0) this.state.gaps = gaps;
  }

  /** Another thread left these gaps without knowing what was refused here meanwhile. */
  passed(left: readonly IdRange[]): void {
    const { awaited, gaps } = this.state;
    for (const [from, to] of left) {
      const at = partitionPoint(gaps, (gap) => gap[1] < to);
      if (countUpTo(awaited, to) > countUpTo(awaited, from - 1))
        gaps.splice(at, gaps[at]?.[1] === to ? 1 : 0, [from, to]);
    }
  }

  #await(ids: readonly number[]): void {
    const { awaited } = this.state;
    for (const id of ids) {
      const at = countUpTo(awaited, id);
      if (awaited[at - 1] !== id) awaited.splice(at, 0, id);
      if (this.#latestRound.size < AWAITED_MAX) this.#latestRound.add(id);
      if (awaited.length <= AWAITED_MAX) continue;
      const highest = awaited.pop() as number;
      this.drop([highest, highest]);
    }
  }

  /** Ids in the range may have been refused, and hold no others back. */
  drop([from, to]: IdRange): void {
    const { dropped } = this.state;
    this.state.dropped = [Math.min(dropped[0], from), Math.max(dropped[1], to)];
  }
}

export function notStored(reference: string, publishingId: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_INVALID_ARGUMENT',
    `id ${publishingId} of publisher ${reference} is not stored: it was refused, and the publisher ` +
      'went on without its record. Send the record under a new id',
    { details: { reference, skippedPublishingId: publishingId } },
  );
}

/** Joins consecutive ids to the last of `ranges`, which it returns. */
export function addIds(ranges: IdRange[], ids: readonly number[]): IdRange[] {
  for (const id of ids) ranges.push([ranges.at(-1)?.[1] === id - 1 ? (ranges.pop() as IdRange)[0] : id, id]);
  return ranges;
}

export function addGap(gaps: IdRange[], gap: IdRange): void {
  if (gaps.push(gap) > 2 * GAPS_KEPT) gaps.splice(0, GAPS_KEPT);
}

function countUpTo(ascending: readonly number[], limit: number): number {
  return partitionPoint(ascending, (id) => id <= limit);
}

/** How many items at the front satisfy `isBefore`, by binary search. */
export function partitionPoint<T>(items: readonly T[], isBefore: (item: T) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}
