/** A publisher: appends each record once, however often it is sent. */
import { onAbort } from '../base/abort-listeners.ts';
import { type Clock, systemClock } from '../base/clock.ts';
import { setImmediate } from '../base/event-loop.ts';
import type { Timers } from '../base/timers.ts';
import { flag } from '../errors/argument-checks.ts';
import { takeNoOptions } from '../errors/ignored-options.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { type AppendOptions, checkAppendOptions, type RecordInput, type RecordValue } from '../record/record-input.ts';
import {
  copyRecord,
  plainRecord,
  snapshotKey,
  snapshotRecord,
  snapshotRecords,
  snapshotValue,
} from '../record/record-snapshot.ts';
import { EarlyRetries } from './early-retries.ts';
import { bytesOf, type Call, checkPublishingId, type Claim, offsetAt, type StreamOrder } from './publisher-call.ts';
import type { GroupSplit } from '../append/durability.ts';
import type { PublisherTag, WritableStreamState } from '../append/frame-appender.ts';
import type { Lane } from '../append/lane.ts';
import type { PublishedBatch } from '../append/record-group.ts';
import { type IdRange, refusalsOf, type RefusedIds } from '../append/refused-ids.ts';
import type { PublisherReferences } from './stream-references.ts';

const APPEND_OPTIONS: ReadonlySet<string> = new Set(['key', 'headers', 'timestamp']);
const LAST_ID_OPTIONS: ReadonlySet<string> = new Set(['durable']);
/** About what the promises and closures of a waiting call take. */
const CALL_BYTES = 512;

/** What became of a published record. */
export interface Published {
  /** Offset of the record; of a duplicate only when it is the publisher's latest record, otherwise `undefined`. */
  readonly offset: number | undefined;
  /** The id was published before, and nothing was appended now. */
  readonly duplicate: boolean;
}

/** A record of `appendMany`, under its publishing id. */
export type PublishedInput = {
  /** From 0, rising from record to record; gaps are allowed. */
  readonly publishingId: number;
  /** The value; `null` is a tombstone. */
  readonly value: RecordValue;
} & AppendOptions;

/** Options of `Publisher.lastPublishingId`. */
export interface LastIdOptions {
  /** Wait until the id is durable, for a sender in another process that resumes after it. Default `false`. */
  readonly durable?: boolean;
}

/** What a publisher works on; asked for at each call, so that a closed store answers with its own error. */
export interface PublisherHost {
  readonly stream: WritableStreamState;
  /** Default: the system's. */
  readonly timers?: Timers;
  /** Default: the system's. */
  readonly clock?: Clock;
  /** Absent where no call ever holds the stream. */
  readonly order?: StreamOrder;
  lane(): Lane;
  references(): PublisherReferences;
}

/**
 * A deduplicating producer, by `stream.publisher(reference)`: of a publishing id that is not above its last one nothing
 * is appended, also after a restart. After a retryable refusal, higher ids are refused too until the refused ones are
 * sent again, in order, or 5 s have passed.
 */
export class Publisher {
  /** The name that its ids are stored under. */
  readonly reference: string;
  readonly #host: PublisherHost;
  readonly #tag: PublisherTag;
  #claim: Claim | undefined;
  #claims = 0;
  /** Claims up to this serial came before a truncation. */
  #forgottenUpTo = 0;
  /** A commit failed, and the claims made after it are still in flight. */
  #isInDoubt = false;
  /** The lane failed with records in flight: the last id known here may not be stored. */
  #failure: MillraceError | undefined;
  /** The promise of `references.ready` that is known to have resolved. */
  #loaded: Promise<void> | undefined;
  /** Calls that wait until the last id is known, in order. Each is told of a failure to load it. */
  readonly #waiting: ((failure?: { readonly error: unknown }) => void)[] = [];
  #waitingBytes = 0;
  #early: EarlyRetries | undefined;

  static {
    takeNoOptions('publisher', this.prototype, ['appendMany', 'skipRefused']);
  }

  /** @internal */
  constructor(reference: string, host: PublisherHost) {
    this.reference = reference;
    this.#host = host;
    this.#tag = { reference: Buffer.from(reference), publishingId: 0 };
  }

  /**
   * Appends a record under an id that grows from call to call. An id at or below the publisher's last one is a
   * duplicate: it is answered once the original is durable, and nothing is appended.
   */
  append(publishingId: number, value: RecordValue, options: AppendOptions = {}): Promise<Published> {
    return this.appendUntil(undefined, publishingId, value, options);
  }

  /**
   * @internal As `append`. When the signal fires, a record that waits for room is withdrawn, as soon as no later call
   * of the publisher rests on it. Its id then counts as refused, and the call rejects with `ERR_MILLRACE_ABORTED`.
   */
  async appendUntil(
    signal: AbortSignal | undefined,
    publishingId: number,
    value: RecordValue,
    options: AppendOptions,
  ): Promise<Published> {
    checkPublishingId(publishingId);
    const ids = [publishingId];
    const [published] = await this.#submit({ ids, bounded: true, signal }, () => {
      checkAppendOptions(options);
      checkOptionNames(options, APPEND_OPTIONS, 'append');
      return [plainRecord(snapshotValue(value), snapshotKey(options.key, options.headers), options.timestamp)];
    });
    return published as Published;
  }

  /** Appends many; ids that do not grow, also within the call, are duplicates. One answer a record, in order. */
  appendMany(records: readonly PublishedInput[]): Promise<Published[]> {
    return this.appendManyUntil(undefined, records);
  }

  /** @internal As `appendUntil`, for `appendMany`. */
  async appendManyUntil(signal: AbortSignal | undefined, records: readonly PublishedInput[]): Promise<Published[]> {
    const ids: number[] = [];
    return this.#submit({ ids, bounded: false, signal }, () =>
      snapshotRecords(records, (record) => {
        const publishingId = (record as PublishedInput | undefined)?.publishingId;
        checkPublishingId(publishingId);
        ids.push(publishingId);
        return snapshotRecord(record, true);
      }),
    );
  }

  /**
   * The highest id published so far, appends in flight included; `undefined` when there is none. With `durable` it
   * resolves once that id is durable, and rejects if a failed write left that unknown.
   */
  async lastPublishingId(options: LastIdOptions = {}): Promise<number | undefined> {
    checkOptionNames(options, LAST_ID_OPTIONS, 'lastPublishingId');
    if (!flag('durable', options.durable)) return this.#inTurn(() => this.#lastId());
    if (this.#loaded !== undefined && this.#isIdle) await this.#catchUp();
    for (;;) {
      const [id, claim] = await this.#inTurn(() => [this.#lastId(), this.#claim] as const);
      await claim?.offset.catch(() => undefined);
      if (this.#failure !== undefined) throw this.#failure;
      if (claim?.isDurable !== false) return id;
    }
  }

  /**
   * Gives up the records refused so far, so that higher ids are accepted at once. Once a higher id is appended, sending
   * a skipped one rejects with `ERR_MILLRACE_INVALID_ARGUMENT`.
   */
  skipRefused(): void {
    this.#refusals?.dropAll();
    // Again once loaded: refusals may be on their way from another thread.
    this.#inTurn(() => this.#refusals?.dropAll()).catch(() => undefined);
  }

  /** @internal Notes that the ids were not appended, `age` milliseconds ago. */
  refused(ids: readonly number[], error: unknown, age: number = 0): void {
    refusalsOf(this.#host.stream, this.reference).refused(ids.filter(risingAbove(-1)), error, this.#now() - age);
    this.#early?.resume();
  }

  /** @internal Notes that some ids of the range, not known one by one, were not appended. */
  dropped(range: IdRange): void {
    refusalsOf(this.#host.stream, this.reference).drop(range);
  }

  #now(): number {
    return (this.#host.clock ?? systemClock).monotonic();
  }

  get #isIdle(): boolean {
    return this.#waiting.length === 0 && this.#claim?.isDurable !== false;
  }

  /** The sender may have gone on through another process since its last id was loaded. */
  async #catchUp(): Promise<void> {
    const references = this.#host.references();
    const mark = await references.committed?.(this.reference);
    if (this.#isIdle && (mark?.publishingId ?? -1) > (this.#lastId() ?? -1)) references.forget(this.reference);
  }

  get #refusals(): RefusedIds | undefined {
    return this.#host.stream.refusals?.get(this.reference);
  }

  /** `read` runs user code and may fill `ids`; no state is looked at before it returns. */
  #submit({ ids, bounded, signal }: Omit<Call, 'records'>, read: () => readonly RecordInput[]): Promise<Published[]> {
    try {
      const records = read();
      const { order, stream } = this.#host;
      if (order?.isHeld(stream) === true) return this.#postpone(order, { ids, records, bounded, signal });
      if (this.#isReady()) return this.#append({ ids, records, bounded, signal });
      if (bounded) this.#host.lane().checkBacklog(this.#waitingBytes);
      this.#waitingBytes += bytesOf(records);
      const copies = records.map(copyRecord);
      return this.#whenReady(ids, () => this.#append({ ids, records: copies, bounded, signal }));
    } catch (error) {
      this.refused(ids, error);
      throw error;
    }
  }

  /** Whether an id is a duplicate depends on the calls before it, such as a truncation. */
  #postpone(order: StreamOrder, call: Call): Promise<Published[]> {
    const lane = this.#host.lane();
    if (call.bounded) lane.checkBacklog(order.bytes);
    const records = call.records.map(copyRecord);
    return order.run([this.#host.stream], () => this.#submit(call, () => records), { records });
  }

  async #inTurn<T>(work: () => T): Promise<T> {
    const isReady = this.#isReady();
    const { order, stream } = this.#host;
    if (order?.isHeld(stream) === true) return order.run([stream], () => this.#inTurn(work));
    return isReady ? work() : this.#whenReady([], work);
  }

  #isReady(): boolean {
    const references = this.#host.references();
    return this.#waiting.length === 0 && !this.#isInDoubt && references.ready(this.reference) === this.#loaded;
  }

  /** Runs `work` after the calls that already wait. A refusal is noted before the next call runs. */
  #whenReady<T>(ids: readonly number[], work: () => T | Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#waiting.push((failure) => {
        try {
          if (failure !== undefined) throw failure.error;
          resolve(work());
        } catch (error) {
          this.refused(ids, error);
          reject(error);
        }
      });
      if (this.#waiting.length === 1) void this.#load();
    });
  }

  async #load(): Promise<void> {
    let failure: { readonly error: unknown } | undefined;
    try {
      if (this.#isInDoubt) await this.#claim?.offset.catch(() => undefined);
      this.#isInDoubt = false;
      const loading = this.#host.references().ready(this.reference);
      await loading;
      this.#loaded = loading;
    } catch (error) {
      failure = { error };
    }
    this.#waitingBytes = 0;
    for (const run of this.#waiting.splice(0)) run(failure);
  }

  /** Throws, with nothing appended, when the call is refused. */
  #append({ ids, records, bounded, signal }: Call): Promise<Published[]> {
    const lane = this.#host.lane();
    if (lane.failure !== undefined) throw lane.failure;
    const last = this.#lastId() ?? -1;
    const isFresh = ids.map(risingAbove(last));
    const freshIds = ids.filter((_, index) => isFresh[index]);
    const refusals = this.#refusals;
    if (refusals !== undefined) {
      for (const id of ids) if (id <= last) refusals.checkDuplicate(id);
      const missing = this.#missing(freshIds);
      if (missing !== undefined) {
        this.#early ??= new EarlyRetries(this.#host.timers);
        const firstId = freshIds[0] as number;
        if (this.#early.hasRoom && refusals.mayWait(firstId))
          return this.#waitEarly(firstId, { ids, records: records.map(copyRecord), bounded, signal });
        return this.#refuseLater(refusals.block(missing, freshIds));
      }
    }
    const fresh = { ids: freshIds, records: records.filter((_, index) => isFresh[index]), bounded, signal };
    // A duplicate is answered by its original.
    if (freshIds.length < ids.length && this.#claim !== undefined) this.#claim.withdraw = undefined;
    const splits: GroupSplit[] = [];
    // An original that is still in flight may yet be refused, and its duplicate with it.
    const durable =
      freshIds.length > 0
        ? this.#appendFresh(lane, fresh, last, splits)
        : Promise.all([lane.barrier(), this.#claim?.offset]).then(() => 0);
    const answers = this.#answer(ids, isFresh, durable, splits, this.#claim);
    this.#early?.resume();
    return answers;
  }

  /** The refused id that `ids` must not pass. */
  #missing(ids: readonly number[]): number | undefined {
    const last = this.#lastId() ?? -1;
    const now = this.#claim?.isDurable === false ? undefined : this.#now();
    return this.#refusals?.missing(last, ids.filter(risingAbove(last)), now);
  }

  #waitEarly(firstId: number, { ids, records: copies, signal }: Call): Promise<Published[]> {
    const isEarly = (): boolean => {
      try {
        this.#host.lane();
        return this.#refusals?.mayWait(firstId) === true && this.#missing(ids) !== undefined;
      } catch {
        // The stream takes no appends: resuming rejects the call with the reason.
        return false;
      }
    };
    // Not bounded: the copies are in memory already.
    const submit = async (): Promise<Published[]> => this.#submit({ ids, bounded: false, signal }, () => copies);
    return new Promise((resolve) => {
      this.#early?.add({ firstId, bytes: CALL_BYTES + bytesOf(copies), isEarly, resume: () => resolve(submit()) });
    });
  }

  /** A turn later: a loop that retries without a pause must not starve the retry that it waits for. */
  async #refuseLater(error: Error): Promise<never> {
    const references = this.#host.references();
    await new Promise<void>((resolve) => setImmediate(resolve));
    // The missing ids may have been resent through another process.
    if (this.#isIdle) references.forget(this.reference);
    throw error;
  }

  async #answer(
    ids: readonly number[],
    isFresh: readonly boolean[],
    firstOffset: Promise<number>,
    splits: readonly GroupSplit[],
    claim: Claim | undefined,
  ): Promise<Published[]> {
    const first = await firstOffset;
    let fresh = 0;
    const answers: Published[] = [];
    for (let index = 0; index < ids.length; index += 1) {
      if (isFresh[index] === true) answers.push({ offset: offsetAt(fresh++, first, splits), duplicate: false });
      else answers.push({ offset: await this.#offsetOf(ids[index] as number, claim), duplicate: true });
    }
    return answers;
  }

  /** @internal The stream is to be truncated: returns what forgets the ids claimed before, for they may be cut. */
  claimsToForget(): () => void {
    const claims = this.#claims;
    return () => {
      this.#forgottenUpTo = claims;
      this.#restore(this.#claim);
    };
  }

  #restore(claim: Claim | undefined): void {
    this.#claim = claim !== undefined && claim.serial > this.#forgottenUpTo ? claim : undefined;
  }

  /** Resolves with the first offset. */
  #appendFresh(
    lane: Lane,
    { ids, records, bounded, signal }: Call,
    last: number,
    splits: GroupSplit[],
  ): Promise<number> {
    const references = this.#host.references();
    const withdrawal = signal && new AbortController();
    let isPlaced = false;
    const batch: PublishedBatch = {
      tag: this.#tag,
      publishingIds: ids,
      bounded,
      placed: (publishingId, offset) => {
        isPlaced = true;
        references.published(this.reference, publishingId, offset);
      },
    };
    // Throws before anything is claimed: a refused record can be sent again under its id.
    const firstOffset = lane.appendMany(this.#host.stream, records, batch, splits, withdrawal?.signal);
    this.#refusals?.accepted(last, ids);
    const offset = firstOffset.then(
      (first) => {
        claim.isDurable = true;
        this.#refusals?.answered(this.#now());
        return offsetAt(ids.length - 1, first, splits);
      },
      (error: unknown) => {
        if (withdrawal?.signal.aborted === true) throw error;
        this.refused(ids, error);
        this.#failure = lane.failure;
        this.#refusals?.rewind(last);
        this.#isInDoubt = this.#claim !== claim;
        if (this.#claim === claim) {
          this.#claim = undefined;
          references.forget(this.reference);
        }
        throw error;
      },
    );
    offset.catch(() => undefined);
    const claim: Claim = { publishingId: ids.at(-1) as number, offset, serial: (this.#claims += 1), isDurable: false };
    const previous = signal && this.#claim;
    this.#claim = claim;
    if (signal === undefined || isPlaced) return firstOffset;
    this.#withdrawOn(signal, claim, () => {
      if (isPlaced || !signal.aborted) return false;
      withdrawal?.abort(signal.reason);
      this.#restore(previous);
      this.#refusals?.rewind(last);
      this.refused(ids, new MillraceError('ERR_MILLRACE_QUEUE_FULL', 'its sender gave up while the ring was full'));
      return true;
    });
    return firstOffset;
  }

  #withdrawOn(signal: AbortSignal, claim: Claim, withdraw: () => boolean): void {
    claim.withdraw = withdraw;
    const forget = onAbort(signal, () => this.#withdrawAbandoned());
    const settled = (): void => {
      claim.withdraw = undefined;
      forget();
    };
    claim.offset.then(settled, settled);
    if (signal.aborted) this.#withdrawAbandoned();
  }

  /** Newest first, so that no id overtakes a withdrawn one. */
  #withdrawAbandoned(): void {
    let goesOn = true;
    while (goesOn) goesOn = !this.#isInDoubt && this.#claim?.withdraw?.() === true;
  }

  async #offsetOf(publishingId: number, claim: Claim | undefined): Promise<number | undefined> {
    if (claim?.publishingId === publishingId) return claim.offset;
    const mark = this.#host.references().publisher(this.reference);
    return mark?.publishingId === publishingId ? mark.offset : undefined;
  }

  #lastId(): number | undefined {
    const claimed = this.#claim?.publishingId;
    const known = this.#host.references().publisher(this.reference)?.publishingId;
    // A producer in another thread may have gone on since the last claim here.
    return claimed === undefined || known === undefined ? (claimed ?? known) : Math.max(claimed, known);
  }
}

/** A predicate for ids in call order: true of each that is above `highest` and above all before it. */
function risingAbove(highest: number): (id: number) => boolean {
  return (id) => {
    if (id <= highest) return false;
    highest = id;
    return true;
  };
}
