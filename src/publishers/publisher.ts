/**
 * A publisher appends each record once, however often the application, its *sender*, sends it.
 *
 * The sender gives its records rising ids, and the store keeps only the publisher's *last id*. A higher id is *fresh*,
 * and its record is appended. Any other id is a *duplicate* of the record that was first stored under it, the
 * *original*. An id is *pending* from when its record is handed to the lane until the record is durable.
 *
 * Comparing with one id has a danger. If id 7 is *refused*, say by a full ring, and id 8 is stored, a retry of 7 looks
 * like a duplicate and is lost. So after a retryable error, higher ids are *held back*: they are refused too, until 7
 * is resent or given up. In a shared store, another process may also have used or passed an id without storing the same
 * record. That is a *conflict*, and `diskless/resends.ts` describes how it is handled.
 *
 * A call takes these steps:
 *
 * 1. It waits while an earlier call, such as a truncation, *blocks* the stream, and until the last id is loaded. The
 *    stream's `PublisherReferences`, or *references*, load and keep the last ids.
 * 2. `Publisher` separates the fresh records from the duplicates.
 * 3. `RefusedIds` checks that no fresh id passes a refused one. A retry that arrives before the retry of a lower id may
 *    wait in `EarlyRetries`.
 * 4. `PendingIds` hands the fresh records to the lane. A record is *placed* once it is in the ring. Until then it waits
 *    in the lane's queue, from which a caller that gives up can *withdraw* it.
 * 5. `publisher-answers.ts` builds the result once the records are durable.
 *
 * The invariants are:
 *
 * - A thread has one `Publisher` for each stream handle and reference (`PublisherHandles`), and its records reach the
 *   lane in the order of their ids.
 * - A duplicate is answered only once its original is durable.
 * - Every refusal is noted in `RefusedIds` before the next call's ids are looked at, so that a refused id does not pass
 *   for a duplicate. `RefusedIds` is kept only in memory, so a restart forgets it.
 *
 * A *stream handle* is a `Stream` object. Only one thread of a process at a time appends to a stream, and is said to
 * *hold* it: a producer, or the *store's thread*, which opened the store. A flush *commits* by registering its segment
 * with the coordinator. Without a WAL, the commit also checks and advances the last ids.
 *
 * *Staged* records are records whose bytes were gathered in one buffer (`StagedRecords`). A *frame* holds consecutive
 * records of one stream, and its *tag* names their publisher and the id of the last record. Without a WAL, the records
 * of one call may land in several objects, and a *split* says where their offsets jump.
 */
import { type Clock, systemClock } from '../base/clock.ts';
import { setImmediate } from '../base/event-loop.ts';
import type { Timers } from '../base/timers.ts';
import { flag } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames, refuseOptions } from '../errors/option-names.ts';
import type { AppendKey } from '../record/text-key.ts';
import {
  type AppendOptions,
  checkAppendOptions,
  hasRecordOptionsOnly,
  type NewRecord,
  type RecordInput,
  type RecordList,
  type RecordOptions,
  type RecordValue,
  type ValueInput,
} from '../record/record-input.ts';
import { plainRecord, appendKey, snapshotRecord, snapshotRecords, snapshotValue } from '../record/record-snapshot.ts';
import { checkedFields, LINE_FIELDS, type LineFields, stageFieldLines } from '../text/field-lines.ts';
import { toTimestamp } from '../units/values.ts';
import { EarlyRetries } from './early-retries.ts';
import { answerEach, answerRange, onceConfirmed, type Published, type PublishedRange } from './publisher-answers.ts';
import {
  bytesOf,
  type Call,
  type CallRecords,
  checkPublishingId,
  type PendingId,
  copyOf,
  duplicatesOf,
  freshOf,
  invalidPublishingId,
  isPublishingId,
  type StreamOrder,
} from './publisher-call.ts';
import { offsetIfLast, PendingIds } from './pending-ids.ts';
import { DUPLICATE, type GroupSplit, isDuplicate } from '../append/durability.ts';
import type { Lane } from '../append/lane.ts';
import { lineCount } from '../append/line-group.ts';
import { notTrimmed, type PendingAppends } from '../append/pending-appends.ts';
import { type RefusalOwner, refusalsOf, type RefusedIds } from './refused-ids.ts';
import { StagedRecords } from '../append/staged-records.ts';
import type { IdRange, PublisherReferences } from '../tracking/stream-references.ts';

export type { Published };

const NO_OPTIONS: AppendOptions = {};
const APPEND_OPTIONS: ReadonlySet<string> = new Set(['key', 'headers', 'timestamp']);
const LINES_OPTIONS: ReadonlySet<string> = new Set(LINE_FIELDS);
const LAST_ID_OPTIONS: ReadonlySet<string> = new Set(['durable']);
/** The approximate memory that the promises and closures of one waiting call take. */
const CALL_BYTES = 512;

/** A record of `appendMany`, under its publishing id. */
export interface PublishedInput extends NewRecord<ValueInput> {
  /** From 0, rising from record to record; gaps are allowed. */
  readonly publishingId: number;
}

/** What became of the records of `Publisher.appendLines`. */
export interface PublishedLines {
  /** The number of records that were appended now. */
  readonly records: number;
  /** The number of records at the start of `chunk` that were not appended, because their ids were published before. */
  readonly duplicates: number;
  /** Offset of the first record that was appended now; `undefined` without one. */
  readonly firstOffset: number | undefined;
  /** The `firstId` to pass to the next call. */
  readonly nextPublishingId: number;
}

/** Options of `Publisher.lastPublishingId`. */
export interface LastIdOptions {
  /** Wait until the id is durable, for a sender in another process that resumes after it. Default `false`. */
  readonly durable?: boolean;
}

/**
 * What a publisher needs from its stream and store. It calls `lane` and `references` anew instead of keeping their
 * results, so that a closed store can throw its own error.
 */
export interface PublisherHost {
  readonly stream: RefusalOwner;
  /** Default: the system's. */
  readonly timers?: Timers;
  /** Default: the system's. */
  readonly clock?: Clock;
  /** Queues calls while the stream is blocked. It is absent where no call ever blocks the stream. */
  readonly order?: StreamOrder;
  /** Lets a trim wait for the appends that were called before it. It is absent in a read-only store. */
  readonly pending?: PendingAppends | undefined;
  lane(): Lane;
  references(): PublisherReferences;
}

/**
 * A writer that deduplicates its records, returned by `stream.publisher(reference)`. It appends nothing for a
 * publishing id that is not above its last id, even after a restart. After a retryable refusal, higher ids are refused
 * too until the refused ones are sent again, in order, or are given up. They are given up by `skipRefused`, or if no
 * retry comes for 5 s, or for 2 minutes once the sender has begun to resend them.
 */
export class Publisher {
  /** The name that its ids are stored under. */
  readonly reference: string;
  readonly #host: PublisherHost;
  readonly #pendingIds: PendingIds;
  /** The promise of `references.ready` that is known to have resolved. */
  #loaded: Promise<void> | undefined;
  /** The calls that wait for the last id to be loaded, in order. If loading fails, each receives the failure. */
  readonly #waiting: ((failure?: { readonly error: unknown }) => void)[] = [];
  #waitingBytes = 0;
  #early: EarlyRetries | undefined;

  /** @internal */
  constructor(reference: string, host: PublisherHost) {
    this.reference = reference;
    this.#host = host;
    this.#pendingIds = new PendingIds(this, host.stream);
  }

  /**
   * Appends a record under an id that grows from call to call. An id at or below the publisher's last one is a
   * duplicate: it is answered once the original is durable, and nothing is appended. If the id is known to have been
   * refused and then passed by a higher one, the call rejects instead.
   */
  append(publishingId: number, value: ValueInput, options: RecordOptions = NO_OPTIONS): Promise<Published> {
    return this.appendUntil(undefined, publishingId, value, options);
  }

  /**
   * @internal As `append`. When the signal fires, a record that still waits for room in the ring is withdrawn: its id
   * counts as refused, and the call rejects with `ERR_MILLRACE_ABORTED`. That happens only once the publisher's later
   * records are all withdrawn too, because their higher ids would pass this one. It never happens if a later call has
   * sent duplicates, whose answers may depend on this record.
   */
  appendUntil(
    signal: AbortSignal | undefined,
    publishingId: number,
    value: ValueInput,
    options: RecordOptions,
  ): Promise<Published> {
    if (!isPublishingId(publishingId)) return Promise.reject(invalidPublishingId(publishingId));
    try {
      if (options !== NO_OPTIONS && !hasRecordOptionsOnly(options)) {
        checkAppendOptions(options);
        checkOptionNames(options, APPEND_OPTIONS, 'append');
      }
      const bytes = snapshotValue(value);
      const key = options === NO_OPTIONS ? null : appendKey(this.#host.stream, bytes, options);
      const timestamp = toTimestamp(options.timestamp);
      const appended = signal === undefined ? this.#appendNext(publishingId, bytes, key, timestamp) : undefined;
      return appended ?? this.#submitOne(publishingId, plainRecord(bytes, key, timestamp), signal);
    } catch (error) {
      this.refused([publishingId], error);
      return Promise.reject(error);
    }
  }

  /** The fast path, for a fresh id that need not wait. In any other case it appends nothing and returns `undefined`. */
  #appendNext(
    id: number,
    value: RecordValue,
    key: AppendKey,
    timestamp: number | undefined,
  ): Promise<Published> | undefined {
    const host = this.#host;
    if (host.order?.isBlocked(host.stream) === true) return undefined;
    // Reusing the references of the previous append is safe: if another thread has the stream now, `lane()` throws.
    const references = this.#pendingIds.references ?? host.references();
    if (!this.#isReady(references)) return undefined;
    const lane = host.lane();
    const last = (this.#pendingIds.isInFlight ? this.#pendingIds.lastId : this.#lastId(references)) ?? -1;
    if (id <= last || this.#mayHaveResent(id)) return undefined;
    if (this.#refusals?.isAwaiting === true && this.#missing([id]) !== undefined) return undefined;
    const published = this.#pendingIds.appendOne(lane, references, last, id, value, key, timestamp);
    this.#early?.resume();
    return published;
  }

  async #submitOne(id: number, record: RecordInput, signal: AbortSignal | undefined): Promise<Published> {
    const [published] = await this.#submit({ ids: [id], bounded: true, signal, answer: answerEach }, () => [record]);
    return published as Published;
  }

  /**
   * Appends many records, and resolves with one answer for each, in order. An id that is not above all earlier ids,
   * including those of the same call, is a duplicate.
   */
  appendMany(records: RecordList<PublishedInput>): Promise<Published[]> {
    return this.appendEach<PublishedInput>(records, snapshotRecord, undefined, arguments[1]);
  }

  /**
   * @internal As `appendUntil`, for many records in any form that `snapshot` can read. `surplus` is the argument that
   * the user passed after the records. It is refused, because `appendMany` takes no options.
   */
  async appendEach<T extends { readonly publishingId: number }>(
    records: RecordList<T>,
    snapshot: (record: T, isPublished: boolean) => RecordInput,
    signal?: AbortSignal,
    surplus?: unknown,
  ): Promise<Published[]> {
    const ids: number[] = [];
    return this.#submit({ ids, bounded: false, signal, answer: answerEach }, () => {
      const snapshots = snapshotRecords(records, (record) => {
        const publishingId = (record as T | undefined)?.publishingId;
        checkPublishingId(publishingId);
        ids.push(publishingId);
        return snapshot(record, true);
      });
      // This check comes after `ids` is filled, so that its error marks them as refused and they never pass for
      // duplicates.
      refuseOptions('appendMany of a publisher', surplus);
      return snapshots;
    });
  }

  /**
   * Appends each line of `chunk` as a record, like `Stream.appendLines`, with ids that count up from `firstId`, one for
   * each record. Records whose ids are at or below the last one are duplicates, so a retry may overlap what was stored.
   * If a line is invalid or too large, no line of `chunk` is stored.
   */
  async appendLines(
    firstId: number,
    chunk: NonNullable<ValueInput>,
    options: LineFields = {},
  ): Promise<PublishedLines> {
    checkPublishingId(firstId);
    const records = new StagedRecords();
    let published: Promise<PublishedRange>;
    try {
      this.#stageLines(firstId, chunk, options, records);
      published = this.appendStagedFrom(firstId, records);
    } finally {
      records.release();
    }
    const { length } = records;
    const { duplicates, firstOffset } = await published;
    return { records: length - duplicates, duplicates, firstOffset, nextPublishingId: firstId + length };
  }

  #stageLines(firstId: number, chunk: NonNullable<ValueInput>, options: LineFields, records: StagedRecords): void {
    try {
      checkOptionNames(options, LINES_OPTIONS, 'appendLines of a publisher');
      const fields = checkedFields(options);
      stageFieldLines(snapshotValue(chunk), { ...fields, maxRecordBytes: this.#host.lane().maxRecordBytes }, records);
    } catch (error) {
      // The ids are noted as refused. Otherwise a retry would pass for a duplicate once a higher id is stored.
      this.refused(idsFrom(firstId, Math.max(1, lineCount(chunk))), error);
      throw error;
    }
  }

  /**
   * @internal As `appendEach`, with ids that count up from `firstId`. The caller may release `records` as soon as this
   * returns, without awaiting the result.
   */
  async appendStagedFrom(firstId: number, records: StagedRecords, signal?: AbortSignal): Promise<PublishedRange> {
    checkPublishingId(firstId);
    checkPublishingId(firstId + Math.max(0, records.length - 1));
    const ids = idsFrom(firstId, records.length);
    return this.#submit({ ids, bounded: false, signal, answer: answerRange }, () => records);
  }

  /** @internal As `appendStagedFrom`, but with an answer for each record. The caller passes valid ids that rise. */
  async appendStaged(ids: readonly number[], records: StagedRecords, signal?: AbortSignal): Promise<Published[]> {
    return this.#submit({ ids, bounded: false, signal, answer: answerEach }, () => records);
  }

  /**
   * @internal Whether the records would be stored all together, so that no crash or other process can separate them.
   */
  isAtomic(records: StagedRecords): boolean {
    return records.length === 1 || this.#pendingIds.isAtomic(this.#host.lane(), records);
  }

  /**
   * @internal Calls `work` with the last id, at a moment when the stream is not blocked and that id is loaded. Records
   * that `work` appends synchronously thus go straight to the lane, before a failure or a truncation can change the
   * last id.
   */
  withLastId<T>(work: (last: number | undefined) => T): Promise<T> {
    return this.#inTurn<T>(() => {
      const { order, stream } = this.#host;
      const isNow = this.#isReady() && order?.isBlocked(stream) !== true;
      return isNow ? work(this.#lastId()) : this.withLastId(work);
    });
  }

  /**
   * @internal Waits for the appends in flight. Unless more calls have arrived meanwhile, the next call of a diskless
   * store then asks the coordinator for the last id.
   */
  async reload(): Promise<void> {
    await this.#pendingId?.offset.catch(() => undefined);
    if (this.#isIdle) this.#host.references().forget(this.reference);
  }

  /**
   * The highest id published so far, appends in flight included; `undefined` when there is none. With `durable` it
   * resolves once that id is durable, and rejects if a failed write or an outage leaves that unknown. In a shared
   * store, the answer may lack ids published through other processes, unless `durable` is set and no append is in
   * flight.
   */
  async lastPublishingId(options: LastIdOptions = {}): Promise<number | undefined> {
    checkOptionNames(options, LAST_ID_OPTIONS, 'lastPublishingId');
    if (!flag('durable', options.durable)) return this.#inTurn(() => this.#lastId());
    if (this.#mayBeBehind) await this.#catchUp();
    for (;;) {
      const [id, pendingId] = await this.#inTurn(() => [this.#lastId(), this.#pendingId] as const);
      await pendingId?.offset.catch(() => undefined);
      if (this.#pendingIds.failure !== undefined) throw this.#pendingIds.failure;
      if (pendingId?.isDurable !== false) return id;
    }
  }

  /**
   * Gives up the records refused so far, so that higher ids are accepted at once. Once a higher id is appended, sending
   * a skipped one rejects with `ERR_MILLRACE_INVALID_ARGUMENT`.
   */
  skipRefused(): void {
    refuseOptions('skipRefused', arguments[0]);
    this.#refusals?.dropAll();
    // Give up the refused ids again once the last id is loaded, because a producer receives those of the store's thread
    // along with the last id.
    this.#inTurn(() => this.#refusals?.dropAll()).catch(() => undefined);
  }

  /** @internal Notes that `error` refused these ids `age` milliseconds ago. */
  refused(ids: readonly number[], error: unknown, age: number = 0): void {
    this.#host.pending?.refused(this.#host.stream.streamId, error);
    refusalsOf(this.#host.stream, this.reference).refused(ids.filter(risingAbove(-1)), error, this.now() - age);
    this.#early?.resume();
  }

  /** @internal Counts duplicates in the statistics, for a caller that has recognised a retry without appending it. */
  countDuplicates(records: number): void {
    this.#host.lane().countDuplicates(records);
  }

  /**
   * @internal Notes that any id in the range may not have been appended, as after an HTTP request that broke off.
   * Higher ids are not held back. But if they skip an id of the range, resending that id gets an error instead of
   * passing for a duplicate.
   */
  dropped(range: IdRange): void {
    refusalsOf(this.#host.stream, this.reference).drop(range);
  }

  /** @internal */
  now(): number {
    return (this.#host.clock ?? systemClock).monotonic();
  }

  get #isIdle(): boolean {
    return this.#waiting.length === 0 && this.#pendingId?.isDurable !== false;
  }

  /**
   * Whether the last id may have risen elsewhere while this publisher was idle. `#loaded` is set only where the last id
   * had to be fetched: in a diskless store, and in a producer.
   */
  get #mayBeBehind(): boolean {
    return this.#loaded !== undefined && this.#isIdle;
  }

  /** Whether ids below `next` that were refused here may have been stored through another process. */
  #mayHaveResent(next: number): boolean {
    return this.#loaded !== undefined && this.#refusals?.isBetween(this.#lastId() ?? -1, next) === true && this.#isIdle;
  }

  /** @internal Whether the publisher has got as far as the id, here or through another process. */
  async hasReached(publishingId: number): Promise<boolean> {
    // If the coordinator is unreachable, the last id known here is used, so the answer may wrongly be false. That is
    // safe: the HTTP server, which asks, then waits for the publisher's earlier request to end before it starts the
    // next.
    if (this.#mayBeBehind && (this.#lastId() ?? -1) < publishingId) await this.#catchUp().catch(unlessRetryable);
    return ((await this.lastPublishingId()) ?? -1) >= publishingId;
  }

  /** Has the last id loaded again if the sender has published higher ids through another process. */
  async #catchUp(): Promise<void> {
    const references = this.#host.references();
    const lastPublished = await references.committed?.(this.reference);
    if (this.#isIdle && (lastPublished?.publishingId ?? -1) > (this.#lastId() ?? -1)) references.forget(this.reference);
  }

  get #refusals(): RefusedIds | undefined {
    return this.#pendingIds.refusals;
  }

  get #pendingId(): PendingId | undefined {
    return this.#pendingIds.latest();
  }

  /**
   * Runs a call now, or queues it. `read` returns its records, and may fill `ids`. It runs user code, which could call
   * this publisher, so no state is looked at before it returns.
   */
  #submit<T>({ ids, bounded, signal, answer }: Omit<Call<T>, 'records'>, read: () => CallRecords): Promise<T> {
    try {
      const call = { ids, records: read(), bounded, signal, answer };
      const { order, stream } = this.#host;
      if (order?.isBlocked(stream) === true) return this.#waits(this.#postpone(order, call));
      if (this.#mayHaveResent(ids[0] ?? 0)) this.#host.references().forget(this.reference);
      if (this.#isReady()) return this.#append(call);
      if (bounded) this.#host.lane().checkBacklog(stream, this.#waitingBytes);
      this.#waitingBytes += bytesOf(call.records);
      call.records = copyOf(call.records);
      return this.#waits(this.#whenReady(ids, () => this.#append(call)));
    } catch (error) {
      this.refused(ids, error);
      throw error;
    }
  }

  /** Makes later trims of the stream wait for a call that has not reached the lane yet. */
  #waits<T>(call: Promise<T>): Promise<T> {
    this.#host.pending?.watch(this.#host.stream.streamId, call);
    return call;
  }

  /**
   * Queues a call on a blocked stream, without deciding which ids are fresh: a truncation ahead of it may lower the
   * last id.
   */
  #postpone<T>(order: StreamOrder, call: Call<T>): Promise<T> {
    const lane = this.#host.lane();
    if (call.bounded) lane.checkBacklog(this.#host.stream, order.bytes);
    const records = copyOf(call.records);
    return order.run([this.#host.stream], () => this.#submit(call, () => records), { keptBytes: bytesOf(records) });
  }

  /** Runs `work` once the stream is not blocked and the last id is loaded, in order with the other calls. */
  async #inTurn<T>(work: () => T | Promise<T>): Promise<T> {
    const isReady = this.#isReady();
    const { order, stream } = this.#host;
    if (order?.isBlocked(stream) === true) return order.run([stream], () => this.#inTurn(work));
    return isReady ? work() : this.#whenReady([], work);
  }

  #isReady(references: PublisherReferences = this.#host.references()): boolean {
    return (
      this.#waiting.length === 0 && !this.#pendingIds.isInDoubt && references.ready(this.reference) === this.#loaded
    );
  }

  /**
   * Runs `work` after the calls that already wait. If it throws, `ids` are noted as refused before the next call runs.
   */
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
      if (this.#pendingIds.isInDoubt) await this.#pendingId?.offset.catch(() => undefined);
      this.#pendingIds.isInDoubt = false;
      const loading = this.#host.references().ready(this.reference);
      await loading;
      this.#loaded = loading;
    } catch (error) {
      failure = { error };
    }
    this.#waitingBytes = 0;
    for (const run of this.#waiting.splice(0)) run(failure);
  }

  /** Appends the call's fresh records and answers its duplicates. If it throws, it has appended nothing. */
  #append<T>(call: Call<T>): Promise<T> {
    const { ids } = call;
    const lane = this.#host.lane();
    if (lane.failure !== undefined) throw lane.failure;
    const refusals = this.#refusals;
    const known = this.#lastId() ?? -1;
    const last = refusals?.trusted(known, this.#pendingIds.lastId ?? -1, ids) ?? known;
    const isAllFresh = call.records instanceof StagedRecords && (ids[0] ?? -1) > last;
    const isFresh = isAllFresh ? [] : ids.map(risingAbove(last));
    const fresh = freshOf(call, isFresh);
    const freshIds = fresh.ids;
    if (refusals !== undefined) {
      for (const id of ids) if (id <= last) refusals.checkDuplicate(id);
      const missing = this.#missing(freshIds);
      if (missing !== undefined) {
        this.#early ??= new EarlyRetries(this.#host.timers);
        const firstId = freshIds[0] as number;
        if (this.#early.hasRoom && refusals.mayWait(firstId))
          return this.#waits(this.#waitEarly(firstId, { ...call, records: copyOf(call.records) }));
        return this.#waits(this.#holdBack(refusals, missing, freshIds));
      }
    }
    // The pending record may be the original of one of these duplicates, so its caller can no longer withdraw it.
    if (freshIds.length < ids.length && this.#pendingId !== undefined) this.#pendingId.withdraw = undefined;
    const splits: GroupSplit[] = [];
    // The answers need the references later, when a store that is closing would no longer hand them out.
    const references = this.#host.references();
    // A call of only duplicates waits for the pending records: if an original is refused, its duplicate must fail too.
    const appended =
      freshIds.length > 0
        ? this.#pendingIds.appendCall(lane, references, last, fresh, splits)
        : Promise.all([lane.barrier(), this.#pendingId?.offset]).then(() => 0);
    const confirmed =
      freshIds.length < ids.length
        ? references.confirm?.(this.reference, duplicatesOf(call, last, refusals), appended)
        : undefined;
    const durable = confirmed === undefined ? appended : onceConfirmed(confirmed, appended, freshIds, splits);
    if (freshIds.length < ids.length)
      void durable.then(() => lane.countDuplicates(ids.length - freshIds.length)).catch(() => undefined);
    const pendingId = this.#pendingId;
    const answers = call.answer({
      ids,
      isFresh,
      durable,
      splits,
      originalOf: (id) => this.#offsetOf(id, pendingId, references),
    });
    this.#early?.resume();
    return answers;
  }

  /** Returns a refused id that must be resent before `ids` may be appended, if there is one. */
  #missing(ids: readonly number[]): number | undefined {
    const last = this.#lastId() ?? -1;
    const now = this.#pendingId?.isDurable === false ? undefined : this.now();
    return this.#refusals?.missing(last, ids.filter(risingAbove(last)), now);
  }

  /** Keeps a retry in `EarlyRetries` until the lower ids have been resent, and then submits it again. */
  #waitEarly<T>(firstId: number, { ids, records: copies, signal, answer }: Call<T>): Promise<T> {
    const isEarly = (): boolean => {
      try {
        this.#host.lane();
        return this.#refusals?.mayWait(firstId) === true && this.#missing(ids) !== undefined;
      } catch {
        // The stream takes no appends any more. The call stops waiting, and submitting it rejects with the reason.
        return false;
      }
    };
    const submit = async (): Promise<T> => {
      const { order, pending, stream } = this.#host;
      // This call is about to queue behind a blocking call, such as a truncation. That may be waiting for a trim, which
      // in turn waits for this call. Failing the trim prevents a deadlock.
      if (order?.isBlocked(stream) === true)
        pending?.failTrims(stream.streamId, notTrimmed('was overtaken by a later call'));
      // A full queue must not refuse the call now, because its copied records already take their memory.
      return this.#submit({ ids, bounded: false, signal, answer }, () => copies);
    };
    return new Promise((resolve) => {
      this.#early?.add({ firstId, bytes: CALL_BYTES + bytesOf(copies), isEarly, resume: () => resolve(submit()) });
    });
  }

  /**
   * Refuses `ids`, which would pass the refused id `missing`. It rejects only in the next turn of the event loop.
   * Otherwise a sender that retries `ids` without a pause would keep the retry of `missing` from ever running.
   */
  async #holdBack(refusals: RefusedIds, missing: number, ids: readonly number[]): Promise<never> {
    const error = refusals.block(missing, ids);
    const { cause } = refusals.state;
    // Other processes learn of these ids before the sender gets the error, because it may resend through one of them.
    if (cause?.code === 'ERR_MILLRACE_CONFLICT')
      await this.#host.references().heldBack?.(this.reference, [ids[0] as number, ids.at(-1) as number], cause);
    await new Promise<void>((resolve) => setImmediate(resolve));
    throw error;
  }

  /**
   * @internal Called before a truncation. Returns a function that forgets the ids that were handed to the lane so far,
   * because the truncation may remove their records.
   */
  pendingIdsToForget(): () => void {
    return this.#pendingIds.toForget();
  }

  async #offsetOf(
    id: number,
    pendingId: PendingId | undefined,
    references: PublisherReferences,
  ): Promise<number | undefined> {
    const offset = pendingId?.publishingId === id ? await pendingId.offset : DUPLICATE;
    return isDuplicate(offset) ? offsetIfLast(references.publisher(this.reference), id) : offset;
  }

  #lastId(references: PublisherReferences = this.#host.references()): number | undefined {
    const pending = this.#pendingIds.lastId;
    const known = references.publisher(this.reference)?.publishingId;
    // A producer in another thread may have published higher ids since this thread's latest append.
    return pending === undefined || known === undefined ? (pending ?? known) : Math.max(pending, known);
  }
}

function idsFrom(firstId: number, count: number): number[] {
  const ids = new Array<number>(count);
  for (let index = 0; index < count; index += 1) ids[index] = firstId + index;
  return ids;
}

function unlessRetryable(error: unknown): void {
  if (!isMillraceError(error) || !error.retryable) throw error;
}

/** Returns a predicate for ids in call order, which accepts each id that is above `highest` and all ids before it. */
function risingAbove(highest: number): (id: number) => boolean {
  return (id) => {
    if (id <= highest) return false;
    highest = id;
    return true;
  };
}
