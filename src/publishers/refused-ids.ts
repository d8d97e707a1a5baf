/**
 * Remembers the refused ids of one publisher, in memory only. Deduplication compares only with the last id, so storing
 * a higher id would make the retry of a refused one look like a duplicate. A refused id goes through these states:
 *
 * 1. After a retryable error it is *awaited*: higher ids are held back until the sender resends it.
 * 2. It is *dropped* if its error is not retryable, if the sender skips it, or if no retry comes within the *retry
 *    window*. Higher ids may now pass it.
 * 3. Once a higher id is appended, the dropped id lies in a *gap*. A late retry then gets an error instead of the
 *    answer "duplicate".
 *
 * An id that a conflict has refused may also be stored through another process. It is *unjudged* while no commit has
 * compared its record with the stream, *contested* if the stream has another record or none under it, and *unknown* if
 * that could not be found out.
 */
import type { WritableStreamState } from '../append/frame-appender.ts';
import { required } from '../base/assert.ts';
import type { ErrorCode } from '../errors/codes.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { PUBLISHERS_MAX } from '../limits/limits.ts';
import type { IdRange } from '../tracking/stream-references.ts';

/** The retry window: milliseconds that a sender has to resend a refused id, before the awaited ids are dropped. */
const RETRY_WINDOW = 5_000;
/**
 * The retry window of a sender that has begun to resend ids. Such a sender does retry, but may back off for a long time
 * before it resends the lowest one.
 */
const BACKOFF_WINDOW = 120_000;
/** At most this many ids are awaited. Beyond that, the highest are dropped. */
const AWAITED_MAX: number = 2 ** 20;
/** At least this many of the latest gaps are remembered. */
const GAPS_KEPT = 65_536;

const EMPTY: IdRange = [Infinity, -Infinity];

/** This state is plain data, because it is sent to another thread when that thread takes over the stream. */
export interface RefusalState {
  /** The ids whose retry is expected, ascending. Entries at or below the publisher's last id have no effect. */
  awaited: number[];
  /** The error that most recently refused an awaited id. */
  cause: { readonly code: ErrorCode; readonly message: string } | undefined;
  /** When the store last answered the sender, by the monotonic clock, which all threads share. */
  answeredAt: number;
  /** One range that covers all dropped ids. */
  dropped: IdRange;
  /** The ranges that the appended ids have skipped and that may include a refused id, ascending. */
  gaps: IdRange[];
}

/** A stream's state, which keeps the refused ids of each publisher. The map is absent until an id is refused. */
export interface RefusalOwner extends WritableStreamState {
  refusals?: Map<string, RefusedIds> | undefined;
}

/**
 * Returns the publisher's `RefusedIds`, which it creates if needed. If the stream then has more than `PUBLISHERS_MAX`,
 * it forgets the publisher that was refused least recently.
 */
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
  /** When the retry window began. It is `undefined` until the sender sends an id that must be held back. */
  #blockedSince: number | undefined;
  /**
   * Set when the sender lets the retry window pass. It is then taken to discard refused records on purpose (to shed
   * load), and none of its ids are held back until it resends a refused one.
   */
  #isShedding = false;
  /**
   * Set once the sender resends an awaited id, which earns it the longer retry window. Resending the highest awaited id
   * does not count, because such a sender may retry only its newest record and never the lower ids.
   */
  #isRetrying = false;
  /**
   * The ids that were refused since a retry last failed, that is, in the sender's current round of retries. Only their
   * retries may wait in `EarlyRetries` for a lower id. A retry from an earlier round is refused at once, because the
   * sender may be waiting for its answer before it starts the next round, which would resend the lower id.
   */
  readonly #latestRound = new Set<number>();
  /** Covers the unjudged ids: a conflict refused them while they were still above the committed last id. */
  #unjudged = EMPTY;
  /**
   * Covers the unknown ids: a conflict refused them, and it is not known whether another process stored their records.
   */
  #unknown = EMPTY;
  /** The contested ids, ascending: a conflict refused them, and the stream has another record or none under them. */
  readonly #contested: IdRange[] = [];

  constructor(reference: string) {
    this.#reference = reference;
  }

  /** Whether nothing is remembered about any refused id. */
  get isEmpty(): boolean {
    const { awaited, dropped, gaps } = this.state;
    return (
      awaited.length === 0 &&
      gaps.length + this.#contested.length === 0 &&
      [dropped, this.#unjudged, this.#unknown].every(([from, to]) => from > to)
    );
  }

  /** Notes that a conflict has refused a range of ids. Those above the committed `lastId` become unjudged. */
  conflicted([from, to]: IdRange, lastId: number): void {
    const [start, end] = this.#unjudged;
    this.#unjudged = [lastId >= from ? Math.min(lastId, to) + 1 : Math.min(start, from), Math.max(end, to)];
  }

  /** Adds ranges of contested ids. Unlike an id in a gap, a contested id may have a record, from another process. */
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
   * Returns the id up to which `ids` may be answered as duplicates from the last id alone. That is `last`, or less if
   * `ids` include an unjudged id: another process may have passed that id without storing its record, so the record
   * must be appended as if it were fresh, and its commit compares it with the stream. `pending` is the last id that
   * this process has appended: ids up to it need not be appended again.
   */
  trusted(last: number, pending: number, ids: readonly number[]): number {
    const [from, to] = this.#unjudged;
    const first = from > to ? undefined : ids.find((id) => id >= from && id <= to && id > pending);
    return Math.min(last, (first ?? Infinity) - 1);
  }

  /** Whether any id is awaited, so that higher ids may have to be held back. */
  get isAwaiting(): boolean {
    return this.state.awaited.length > 0;
  }

  /** Whether an id above `last` and below `next` may have been refused. */
  isBetween(last: number, next: number): boolean {
    const { awaited, dropped } = this.state;
    const isAwaited = (awaited[countUpTo(awaited, last)] ?? Infinity) < next;
    return isAwaited || Math.max(last + 1, dropped[0]) <= Math.min(next - 1, dropped[1]);
  }

  /**
   * Notes that `error` refused the ids at the time `at`. They are awaited if it is retryable, and otherwise dropped.
   */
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
   * Returns an awaited id that the fresh `ids` would pass, if there is one. If the retry window is over, or the sender
   * is taken to shed load, it drops all awaited ids instead. `now` is `undefined` while earlier appends are in flight.
   * The window cannot end then, because the sender may be waiting for their answers before it retries.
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
      // A resent id starts the window now, however long its backoff was, because the retries of lower ids are probably
      // about to arrive too. For a new id, the window counts from the store's last answer.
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

  /** Holds back `ids`, which would pass the awaited id `missing`. They are awaited too. Returns the error for them. */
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

  /** Takes an id at or below the last id, and throws if it lies in a gap, so that its record is not stored. */
  checkDuplicate(publishingId: number): void {
    const { gaps } = this.state;
    const gap = gaps[partitionPoint(gaps, ([, to]) => to < publishingId)];
    if (gap === undefined || gap[0] > publishingId) return;
    this.#isShedding = false;
    throw notStored(this.#reference, publishingId);
  }

  /** Notes that `ids` were handed to the lane. Dropped ids that they skip become gaps. */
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

  /**
   * Updates the unjudged ids when the ids from `first` to `last` are appended. Their commit will judge these ids.
   * Unjudged ids below `first` can no longer be appended, so they become unknown.
   */
  #passUnjudged(first: number, last: number): void {
    const [from, to] = this.#unjudged;
    if (last < from) return;
    if (first > from) this.notFound([from, Math.min(to, first - 1)]);
    this.#unjudged = last < to ? [last + 1, to] : EMPTY;
  }

  /**
   * Called when the last id has fallen back to `last`, as after a truncation or a failed append. No stored id passes
   * the gaps above it any more, so they turn back into dropped ids, which the sender may resend.
   */
  rewind(last: number): void {
    const { gaps } = this.state;
    if ((gaps.at(-1)?.[1] ?? last) <= last) return;
    for (const gap of gaps.splice(partitionPoint(gaps, ([, to]) => to <= last))) this.drop(gap);
  }

  /** Drops all awaited ids, so that no id is held back any more. */
  dropAll(): void {
    this.#giveUp(this.state.awaited);
    this.#isRetrying = false;
    this.#latestRound.clear();
  }

  /**
   * Returns a copy of the state for the thread that holds the stream now. That thread awaits the retries from now on.
   */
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

  /**
   * Takes the ranges of ids that another thread has skipped. That thread did not know which ids this one refused
   * meanwhile, so each range that includes an awaited id becomes a gap here.
   */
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

  /** Notes a range as dropped: its ids may have been refused, but they hold no higher ids back. */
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

/** Adds ascending ids to `ranges`, and returns `ranges`. An id that directly follows the last range extends it. */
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
