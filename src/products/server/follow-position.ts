/**
 * Where a follower of a stream stands, as the event id that brings it back there. The id's place is the offset before
 * the next record. A sign marks a start that the server chose: it still parses as a number, but the client is not held
 * to it as to a record's id. An id without a place has the time at which the follower first asked.
 */
import { required } from '../../base/assert.ts';
import { systemClock } from '../../base/clock.ts';
import type { ReadFrom, RecordBatch } from '../../index.ts';
import type { ReadStart } from '../../internal.ts';
import { endOfId, type EventId, type LastSent, withEvidence } from './event-id.ts';
import { RETRY } from './events.ts';
import { type Evidence, fingerprintOf, suffixOf } from './evidence.ts';
import { type StreamHistory, NO_HISTORY } from './history.ts';
import type { ReadPlace } from './place-events.ts';

interface FollowRequest {
  /** The start that the query asks for. */
  readonly asked: ReadFrom;
  readonly lastId: EventId;
  /** It counts if `lastId` has no token. */
  readonly token: string | undefined;
  /** Whether the client may be given a time in place of `next` or `last`. */
  readonly takesTime: boolean;
  /** The time from which the query's durations count back, if it has any. */
  readonly now: number | undefined;
}

export class FollowPosition {
  /** Where the request starts: behind the last id that the client has seen, wherever it began. */
  from: ReadFrom;
  /** The consumer in the query, also where an id gives the offset. */
  readonly consumer: string | undefined;
  /** Set when an earlier request could not be told its offset. */
  readonly begunAt: number | undefined;
  /** Whether the client comes back with a start that the server chose, and has had no record. */
  readonly resumesStart: boolean;
  /** The history token that the client has brought; `undefined` if it takes no part in that. */
  token: string | undefined;
  /** Known once the token is checked. */
  history: StreamHistory | undefined;
  #isChosen: boolean;
  #next: number | undefined;
  /** Whether the client has yet to be sent `#next`. */
  #isNew = true;
  #progress: 'asked' | 'started' | 'skipped' = 'asked';
  #untoldEvents = '';
  /** Of the records below `#next`, as it was looked up. */
  #evidence: Evidence | undefined;
  /** Of the records that were sent. */
  #ceiling = -Infinity;
  /** Whether the client has had an id beyond that of its start. */
  #hasMoved = false;
  /** As in an id. It is unset while that is the record just before `#next`. */
  #lastSent: LastSent | undefined;
  readonly #since: number | undefined;
  readonly #now: number | undefined;
  /** The end of each id that names no `#lastSent`. */
  readonly #end: string;

  constructor({ asked, lastId, token, takesTime, now }: FollowRequest) {
    const { place: offset, time } = lastId;
    this.token = lastId.token ?? token;
    this.#lastSent = lastId.lastSent;
    this.#now = now;
    this.#end = endOfId(undefined, now);
    this.consumer = typeof asked === 'object' && 'reference' in asked ? asked.reference : undefined;
    this.#isChosen = typeof asked !== 'number' && !/^\d/.test(offset ?? '');
    // `first` is found again, wherever it is by now.
    const resumes = offset !== undefined && !(this.#isChosen && asked === 'first');
    this.resumesStart = resumes && this.#isChosen;
    this.from = resumes ? Number(offset) + 1 : asked;
    this.begunAt = offset === undefined ? time : undefined;
    this.#next = typeof this.from === 'number' ? this.from : undefined;
    const isMoving = asked === 'next' || asked === 'last';
    this.#since = now ?? (isMoving && takesTime ? (this.begunAt ?? systemClock.now()) : undefined);
  }

  /** The offset of the next record, as far as no record has been sent. */
  get next(): number | undefined {
    return this.#next;
  }

  /** Whether the place is still one that the server chose: no record has been sent, in this response or before. */
  get isChosen(): boolean {
    return this.#isChosen;
  }

  /** One past the last record that the client was sent, if its id lies beyond that. */
  get sentEnd(): number | undefined {
    return this.#lastSent && this.#lastSent.place + 1;
  }

  /**
   * Goes back behind the last record that was sent, because later ones have changed. If a trim has removed that one, it
   * goes back to the log start instead, since the client has looked at the records below.
   */
  goBack(firstOffset: number): void {
    const { place, evidence } = required(this.#lastSent, 'the id names the last record that was sent');
    this.#next = Math.max(place + 1, Math.min(firstOffset, this.#next ?? 0));
    this.from = this.#next;
    this.token &&= withEvidence(this.token, this.#next === place + 1 ? evidence : '');
    if (this.#next === place + 1) this.#lastSent = undefined;
  }

  /** The records that are sent then say nothing of the latest time below them. */
  passesLaterRecords(): void {
    this.#ceiling = Infinity;
  }

  delivered(): void {
    this.#isChosen = false;
    this.#hasMoved = true;
  }

  /** The id of the next record to be sent, whose data is `line`. */
  idOf(batch: RecordBatch, index: number, line: string): string {
    const place = batch.offset(index);
    if (this.history === undefined) return `${place}${this.#end}`;
    const timestamp = batch.timestamp(index);
    this.#ceiling = Math.max(this.#ceiling, timestamp);
    // No record lies below offset 0, and those below a start by time are earlier than the first that is sent.
    const below = (this.#next ?? 0) === 0 ? -Infinity : (this.#knownEvidence()?.ceiling ?? Infinity);
    const suffix = suffixOf({ last: fingerprintOf(timestamp, line), ceiling: Math.max(below, this.#ceiling) });
    if (index === batch.length - 1) this.#lastSent = { place, evidence: suffix };
    return `${place}:${this.history.tokenAt(batch.epoch(index))}${suffix}${this.#end}`;
  }

  /** For `PlaceEvents`. */
  async evidenceBelow(next: number): Promise<string> {
    const evidence = await this.history?.evidenceBelow(next);
    return evidence === undefined ? '' : suffixOf(evidence);
  }

  /** For `PlaceEvents`. The client is held to this id, as to that of a record. */
  eventsAt({ next, epoch }: ReadPlace, evidence: string): string {
    const place = next - 1;
    this.delivered();
    if (this.history === undefined) return `id: ${place}${this.#end}\n\n`;
    const sent = this.#lastSent ?? { place: (this.#next ?? Infinity) - 1, evidence: this.#startEvidence() };
    // This place is the earliest one after a start by time, and after a truncation below the start.
    this.#lastSent = sent.place < place ? sent : { place, evidence };
    return `id: ${place}:${this.history.tokenAt(epoch)}${evidence}${endOfId(this.#lastSent, this.#now)}\n\n`;
  }

  /** Adds the evidence of the records below the start to the ids, unless the client has brought it. */
  async completeToken(): Promise<void> {
    const next = this.#next;
    if (next === undefined || Number.isFinite(this.#knownEvidence()?.ceiling)) return;
    const evidence = await this.history?.evidenceBelow(next);
    if (evidence === undefined || next !== this.#next) return;
    this.#evidence = evidence;
    if (!this.#hasMoved) this.#isNew = true;
  }

  /** A start by time gets no id: records before that time may still come, and the same query finds the same start. */
  start({ offset, timestamp }: ReadStart): void {
    if (this.#progress === 'skipped') return;
    this.#progress = 'started';
    if (timestamp === undefined) this.#startAt(offset);
  }

  /** The id stays in front of a gap, so that no client is past it without having had its `event`. */
  skipped(from: number, event: string): void {
    if (this.#progress === 'asked') this.#startAt(from);
    this.#progress = 'skipped';
    this.#untoldEvents += event;
  }

  /** What the client has not been sent yet: its start, then the gaps. */
  tell(): string {
    const text = (this.#isNew ? this.#block() : '') + this.#untoldEvents;
    this.#isNew = false;
    this.#untoldEvents = '';
    return text;
  }

  #startAt(offset: number): void {
    if (offset === this.#next) return;
    this.#isNew = true;
    this.#next = offset;
    this.#evidence = undefined;
  }

  /**
   * A block without data sets the id and dispatches no event. The id shares the block with `retry`, which parsers have
   * to pass over anyway. It is repeated to a client that has it: by the standard, each response starts without one.
   */
  #block(): string {
    if (this.#next === undefined) return this.#since === undefined ? `${RETRY}\n` : `${RETRY}id: @${this.#since}\n\n`;
    const sign = this.#isChosen && this.#next > 0 ? '+' : '';
    return `${RETRY}id: ${sign}${this.#next - 1}${this.#suffix()}${endOfId(this.#lastSent, this.#now)}\n\n`;
  }

  /** The client's own token is all there is while the stream cannot be looked at. */
  #suffix(): string {
    if (this.history === undefined)
      return this.token === undefined || this.token === NO_HISTORY ? '' : `:${this.token}`;
    return `:${this.history.token}${this.#startEvidence()}`;
  }

  #startEvidence(): string {
    const evidence = this.#knownEvidence();
    return evidence === undefined ? '' : suffixOf(evidence);
  }

  #knownEvidence(): Evidence | undefined {
    return this.#evidence ?? (this.#next === this.from ? this.history?.seen : undefined);
  }
}
