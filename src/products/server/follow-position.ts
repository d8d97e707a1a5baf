/** Where a follower stands, as the event id that brings it back there. */
import { systemClock } from '../../base/clock.ts';
import { quote } from '../../errors/quote.ts';
import type { ReadFrom, RecordBatch } from '../../index.ts';
import type { ReadStart } from '../../internal.ts';
import { RETRY } from './events.ts';
import { type Evidence, fingerprintOf, suffixOf } from './evidence.ts';
import { type StreamHistory, NO_HISTORY } from './history.ts';
import { badRequest } from './problem.ts';

/**
 * The offset before the next record, or the time at which a follower first asked for `next` or `last`. A sign marks a
 * start that the server chose: it still parses as a number, but the client is not held to it as to a record's id.
 * Unless the client declines it, a history token follows the offset.
 */
const ID = /^(?:(?<offset>-1|\+?\d{1,16})(?::(?<token>.+))?|@(?<time>\d{1,16}))$/;

export class FollowPosition {
  /** Where the request starts: behind the last id that the client has seen, wherever it began. */
  readonly from: ReadFrom;
  /** The consumer in the query, also where an id gives the offset. */
  readonly consumer: string | undefined;
  /** Set when an earlier request could not be told its offset. */
  readonly begunAt: number | undefined;
  /** Whether the client comes back with a start that the server chose, and has had no record. */
  readonly resumesStart: boolean;
  /** The history token that the client has brought; `undefined` if it takes no part in that. */
  readonly token: string | undefined;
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
  #hasDelivered = false;
  readonly #since: number | undefined;

  /** `takesTime`: whether the client may be given a time as an id. `given` counts if `lastId` has no token. */
  constructor(asked: ReadFrom, lastId: string, takesTime: boolean, given: string | undefined) {
    const id = ID.exec(lastId)?.groups;
    if (id === undefined && lastId !== '') {
      throw badRequest(400, `Last-Event-ID must be a record offset or an id sent by this route, got ${quote(lastId)}`);
    }
    const { offset, time, token = given } = id ?? {};
    this.token = token;
    this.consumer = typeof asked === 'object' && 'reference' in asked ? asked.reference : undefined;
    this.#isChosen = typeof asked !== 'number' && !/^\d/.test(lastId);
    // `first` is found again, wherever it is by now.
    const resumes = offset !== undefined && !(this.#isChosen && asked === 'first');
    this.resumesStart = resumes && this.#isChosen;
    this.from = resumes ? Number(offset) + 1 : asked;
    this.begunAt = time === undefined ? undefined : Number(time);
    this.#next = typeof this.from === 'number' ? this.from : undefined;
    const isMoving = asked === 'next' || asked === 'last';
    this.#since = isMoving && takesTime ? (this.begunAt ?? systemClock.now()) : undefined;
  }

  /** The offset of the next record, as far as no record has been sent. */
  get next(): number | undefined {
    return this.#next;
  }

  /** Whether the place is still one that the server chose: no record has been sent, in this response or before. */
  get isChosen(): boolean {
    return this.#isChosen;
  }

  /** The records that are sent then say nothing of the latest time below them. */
  passesLaterRecords(): void {
    this.#ceiling = Infinity;
  }

  delivered(): void {
    this.#isChosen = false;
    this.#hasDelivered = true;
  }

  /** The id of the next record to be sent, whose data is `line`. */
  idOf(batch: RecordBatch, index: number, line: string): number | string {
    if (this.history === undefined) return batch.offset(index);
    const timestamp = batch.timestamp(index);
    this.#ceiling = Math.max(this.#ceiling, timestamp);
    // No record lies below offset 0, and those below a start by time are earlier than the first that is sent.
    const below = (this.#next ?? 0) === 0 ? -Infinity : (this.#knownEvidence()?.ceiling ?? Infinity);
    const suffix = suffixOf({ last: fingerprintOf(timestamp, line), ceiling: Math.max(below, this.#ceiling) });
    return `${batch.offset(index)}:${this.history.tokenAt(batch.epoch(index))}${suffix}`;
  }

  /** Adds the evidence of the records below the start to the ids, unless the client has brought it. */
  async completeToken(): Promise<void> {
    const next = this.#next;
    if (next === undefined || Number.isFinite(this.#knownEvidence()?.ceiling)) return;
    const evidence = await this.history?.evidenceBelow(next);
    if (evidence === undefined || next !== this.#next) return;
    this.#evidence = evidence;
    if (!this.#hasDelivered) this.#isNew = true;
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
    if (this.#next !== undefined)
      return `${RETRY}id: ${this.#isChosen && this.#next > 0 ? '+' : ''}${this.#next - 1}${this.#suffix()}\n\n`;
    return this.#since === undefined ? `${RETRY}\n` : `${RETRY}id: @${this.#since}\n\n`;
  }

  /** The client's own token is all there is while the stream cannot be looked at. */
  #suffix(): string {
    if (this.history === undefined)
      return this.token === undefined || this.token === NO_HISTORY ? '' : `:${this.token}`;
    const evidence = this.#knownEvidence();
    return `:${this.history.token}${evidence === undefined ? '' : suffixOf(evidence)}`;
  }

  #knownEvidence(): Evidence | undefined {
    return this.#evidence ?? (this.#next === this.from ? this.history?.seen : undefined);
  }
}
