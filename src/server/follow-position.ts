/** Where a follower stands, as the event id that brings it back there. */
import { systemClock } from '../base/clock.ts';
import { quote } from '../errors/quote.ts';
import type { CursorStart } from '../read/batch-cursor.ts';
import type { ReadFrom } from '../read/read-options.ts';
import { type History, NO_HISTORY } from './history.ts';
import { badRequest } from './problem.ts';

/** The milliseconds that a client waits before it connects again. */
const RETRY = 'retry: 2000\n';
/**
 * The offset before the next record, or the time at which a follower first asked for `next` or `last`. A sign marks a
 * start that the server chose: it still parses as a number, but the client is not held to it as to a record's id.
 * A client that asks for it gets a history token behind the offset.
 */
const ID = /^(?:(?<offset>-1|\+?\d{1,16})(?::(?<token>.+))?|@(?<time>\d{1,16}))$/;

export class FollowPosition {
  /** Where the request starts: behind the last id that the client has seen, wherever it began. */
  readonly from: ReadFrom;
  /** Set when an earlier request could not be told its offset. */
  readonly begunAt: number | undefined;
  /** Whether the client comes back with a start that the server chose, and has had no record. */
  readonly resumesStart: boolean;
  /** The history token that the client has brought; `undefined` if it takes no part in that. */
  readonly token: string | undefined;
  /** Known once the token is checked. */
  history: History | undefined;
  #isChosen: boolean;
  #next: number | undefined;
  /** Whether the client has yet to be sent `#next`. */
  #isNew = true;
  #progress: 'asked' | 'started' | 'skipped' = 'asked';
  #untoldEvents = '';
  /** Of the record before `#next`, as it was looked up. */
  #timestamp: number | undefined;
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

  delivered(): void {
    this.#isChosen = false;
    this.#hasDelivered = true;
  }

  /** Adds the timestamp of the record before the start to the id: a client without a record has no other evidence. */
  async completeToken(): Promise<void> {
    const next = this.#next;
    if (next === undefined || this.#knownTimestamp() !== undefined) return;
    const timestamp = await this.history?.timestampBefore(next);
    if (timestamp === undefined || next !== this.#next || this.#hasDelivered) return;
    this.#timestamp = timestamp;
    this.#isNew = true;
  }

  /** A start by time gets no id: records before that time may still come, and the same query finds the same start. */
  start({ offset, timestamp }: CursorStart): void {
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
    this.#timestamp = undefined;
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
    const timestamp = this.#knownTimestamp();
    return `:${this.history.token}${timestamp === undefined ? '' : `.${timestamp}`}`;
  }

  #knownTimestamp(): number | undefined {
    return (this.#next === this.from ? this.history?.seenTimestamp : undefined) ?? this.#timestamp;
  }
}
