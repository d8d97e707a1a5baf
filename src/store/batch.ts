/** An atomic batch as users build it. */
import type { BatchAppend } from '../append/atomic-batch.ts';
import { type AppendCondition, expectedOffsetOf } from '../append/expected-offset.ts';
import type { StagedRecords } from '../append/staged-records.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import { unlessAborted } from '../errors/aborted.ts';
import { invalid } from '../errors/argument-checks.ts';
import { namingFeed } from '../errors/feed-names.ts';
import { checkOffset } from '../errors/offset-checks.ts';
import { checkOptionNames, refuseOptions } from '../errors/option-names.ts';
import type { GivenRecord, NewRecord, RecordList } from '../record/record-input.ts';
import { copyRecords } from '../record/record-snapshot.ts';
import { checkReference } from '../tracking/reference.ts';
import type { TrackedStream } from '../tracking/trackers.ts';
import type { AppendControl } from '../stream/append-control.ts';
import type { StreamContext } from '../stream/context.ts';
import { Feed } from '../feeds/feed.ts';
import { JsonFeed } from '../feeds/json-feed.ts';
import { jsonInputs } from '../record/json-input.ts';
import { JsonStream } from '../stream/json-stream.ts';
import { judgeMove } from '../offsets/offsets.ts';
import { Stream } from '../stream/stream.ts';

const APPEND_OPTIONS: ReadonlySet<string> = new Set(['expectedOffset']);
const COMMIT_OPTIONS: ReadonlySet<string> = new Set(['signal']);

/**
 * Records for several streams, and consumer offsets, that become durable and visible together or not at all; by
 * `store.batch()`. Arguments are copied by each call. Nothing happens before `commit`, which also reports what was
 * wrong with the other calls.
 */
export class Batch {
  readonly #context: StreamContext;
  readonly #streams = new Set<Stream>();
  #appends: BatchAppend[] = [];
  readonly #offsets = new Map<TrackedStream, Map<string, number>>();
  /** The first call that failed. */
  #failed: { readonly error: unknown } | undefined;
  #isCommitted = false;
  #isGuarded = false;

  /** @internal */
  constructor(context: StreamContext) {
    this.#context = context;
  }

  /**
   * Adds records, as `appendMany` takes them. `expectedOffset` counts the batch's earlier appends to the stream; with
   * no records it is only a condition.
   */
  append(stream: Stream, records: RecordList<GivenRecord>, options?: AppendCondition): this;
  /** The same for the JSON view of a stream. */
  append<T>(stream: JsonStream<T>, records: RecordList<NewRecord<T>>, options?: AppendCondition): this;
  /** Both forms. */
  append(stream: Stream | JsonStream<unknown>, records: RecordList<unknown>, options: AppendCondition = {}): this {
    return this.#add(() => {
      checkOptionNames(options, APPEND_OPTIONS, 'append of a batch');
      const expectedOffset = expectedOffsetOf(options);
      const copies = copyRecords(
        stream instanceof JsonStream
          ? jsonInputs(records as RecordList<NewRecord>)
          : (records as RecordList<GivenRecord>),
      );
      this.#appends.push({ stream: this.#join(stream), records: copies, expectedOffset });
    });
  }

  /** @internal As `append`, without a copy: the records must not change any more. */
  appendSpool(stream: Stream, records: StagedRecords, expectedOffset: number | undefined): this {
    return this.#add(() => this.#appends.push({ stream: this.#join(stream), records, expectedOffset }));
  }

  /**
   * Adds a consumer's offset, as `Stream.storeOffset` takes it. It may be that of a record in the batch. For a feed, it
   * is the position of a record that was committed before.
   */
  storeOffset(
    stream: Stream | JsonStream<unknown> | Feed | JsonFeed<unknown>,
    reference: string,
    offset: number,
  ): this {
    return this.#add(() => {
      refuseOptions('storeOffset of a batch', arguments[3]);
      checkReference(reference);
      const isFeed = stream instanceof Feed || stream instanceof JsonFeed;
      checkOffset(offset, isFeed ? 'position' : 'offset');
      const state = this.#join(isFeed ? stream.target : stream, ', and feeds of its feed()');
      if (this.#context.consumers.guards.ignores(state.streamId, reference, offset)) return;
      this.#offsets.set(state, (this.#offsets.get(state) ?? new Map<string, number>()).set(reference, offset));
    });
  }

  /** @internal For the consumer that guards it. It is the batch's only offset. */
  storeGuardedOffset(stream: Stream, reference: string, offset: number): this {
    this.#isGuarded = true;
    return this.#add(() => this.#offsets.set(this.#join(stream), new Map([[reference, offset]])));
  }

  /**
   * Resolves with the first offset of each append once all is durable. Waits for room however full the ring is. Nothing
   * is stored after `ERR_MILLRACE_OFFSET_CONFLICT`, `ERR_MILLRACE_BATCH_TOO_LARGE`, `ERR_MILLRACE_STREAM_HELD` or an
   * invalid argument. A batch is committed once: to try again, build another.
   */
  async commit(options: AppendControl = {}): Promise<number[]> {
    checkOptionNames(options, COMMIT_OPTIONS, 'commit');
    return unlessAborted(options.signal, () => this.#commit(options.signal));
  }

  async #commit(signal: AbortSignal | undefined): Promise<number[]> {
    this.#checkOpen();
    this.#isCommitted = true;
    const appends = this.#appends;
    this.#appends = [];
    if (this.#failed !== undefined) throw this.#failed.error;
    const context = this.#context;
    context.check();
    const { pending } = context.writer();
    const states = [...appends.map(({ stream }) => stream), ...this.#offsets.keys()];
    const stores = (reference: string): boolean =>
      [...this.#offsets.values()].some((offsets) => offsets.has(reference));
    const affects = this.#offsets.size === 0 ? undefined : stores;
    if (!this.#isGuarded) this.#noteMoves();
    const isPostponed = states.some((state) => context.order.isBlocked(state));
    const committed = context.order.run(states, () => this.#append(appends, signal), { signal, affects });
    if (isPostponed) {
      for (const { stream, records } of appends) if (records.length > 0) pending.watch(stream.streamId, committed);
    }
    return committed;
  }

  /**
   * The batch waits for the flags, or a crash could keep its offsets without the replay that they ask for. In a shared
   * store, it waits to learn whether another process runs the consumer, and a move that is refused leaves no flag.
   */
  #noteMoves(): void {
    const context = this.#context;
    const { consumers, order } = context;
    // A consumer may have started since its offset was added.
    for (const [{ streamId }, offsets] of this.#offsets) {
      for (const [reference, offset] of offsets) {
        if (consumers.guards.ignores(streamId, reference, offset)) offsets.delete(reference);
      }
    }
    for (const [source, offsets] of this.#offsets) {
      if (offsets.size === 0) this.#offsets.delete(source);
      const references = context.shared ? context.trackers?.of(source) : undefined;
      for (const [reference, offset] of offsets) {
        const note = (): Promise<void> | undefined => consumers.moves.note(source.streamId, reference);
        const verdict = references && judgeMove(context, source, references, { reference, offset });
        // The commit reports a stream that was deleted.
        const flagged = verdict === undefined ? note() : unlessGone(verdict, undefined).then(note);
        void flagged?.catch((error: unknown) => (this.#failed ??= { error })).finally(order.block(source));
      }
    }
  }

  async #append(appends: readonly BatchAppend[], signal: AbortSignal | undefined): Promise<number[]> {
    if (this.#failed !== undefined) throw this.#failed.error;
    for (const stream of this.#streams) stream.checkAppendable();
    const judge = this.#context.judge(appends, this.#offsets);
    try {
      return await this.#context.writer().appendBatch(appends, judge, false, signal);
    } catch (error) {
      throw namingFeed(error, [...this.#streams]);
    } finally {
      judge.ended?.();
    }
  }

  /** A batch that lacks one of its parts must never be committed, even if the caller catches the error. */
  #add(add: () => void): this {
    this.#checkOpen();
    try {
      add();
    } catch (error) {
      this.#failed ??= { error };
    }
    return this;
  }

  #join(given: Stream | JsonStream<unknown>, others: string = ''): TrackedStream {
    const stream = given instanceof JsonStream ? given.stream : given;
    if (stream instanceof Stream) {
      this.#streams.add(stream);
      const state = stream.stateIn(this.#context);
      if (state !== undefined) return state;
    }
    throw invalid(`a batch takes only streams of its own store's stream() or findStream()${others}`);
  }

  #checkOpen(): void {
    if (this.#isCommitted) throw invalid('commit was already called on this batch: build another with store.batch()');
  }
}
