/**
 * The producer's side of a lane, in a thread of its own: appends go straight into shared memory, and the WAL worker of
 * the store makes them durable. The store's thread is asked for streams only, and told when a slot generation has
 * ended.
 */
import { isDeepStrictEqual } from 'node:util';
import type { MessagePort } from 'node:worker_threads';
import { systemClock } from '../../base/clock.ts';
import { PACKAGE_VERSION } from '../../base/package-version.ts';
import { systemTimers } from '../../base/timers.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { releaseChanged } from '../../errors/load-failure.ts';
import { isMillraceError, MillraceError, deserializeError } from '../../errors/millrace-error.ts';
import { type RecordOptions, checkAppendOptions } from '../../record/record-input.ts';
import type { GivenRecord, RecordList, ValueInput } from '../../record/record-input.ts';
import { withCallerRecords } from '../../append/caller-records.ts';
import { appendAt, appendManyAt, type Judges } from '../../append/conditional-append.ts';
import {
  type AppendCondition,
  APPEND_MANY_OPTIONS,
  conditionsJudge,
  expectedOffsetOf,
} from '../../append/expected-offset.ts';
import { checkOptionNames, refuseOptions } from '../../errors/option-names.ts';
import { copyRecords, appendKey, snapshotValue } from '../../record/record-snapshot.ts';
import { Doorbell } from '../../ring/doorbell.ts';
import type { NamedStreamState } from '../../append/atomic-batch.ts';
import type { TrackingSource } from '../../append/control-frames.ts';
import { Lane } from '../../append/lane.ts';
import { checkStreamName } from '../../stream/name.ts';
import type { Publisher } from '../../publishers/publisher.ts';
import { PublisherHandles } from '../../publishers/publisher-handles.ts';
import { checkReference } from '../../tracking/reference.ts';
import { type RefusalOwner, refusalsOf } from '../../publishers/refused-ids.ts';
import {
  copyOptions,
  type Opening,
  openingOf,
  type OpenStreamOptions,
  type StreamChanges,
} from '../../stream/stream-options.ts';
import { PortCalls } from '../../thread/port-calls.ts';
import { withUnits } from '../../units/seconds.ts';
import { toTimestamp } from '../../units/values.ts';
import { HeldPublishers } from '../../publishers/held-publishers.ts';
import type {
  GrantedStream,
  KnownPublisher,
  LaneHandover,
  ProducerHandle,
  ProducerRequest,
  StoreRequest,
} from './handle.ts';

/**
 * Takes over a lane that `store.producer()` made in another thread. The handle comes by `postMessage` or in
 * `workerData`, with its `transferList`. `ERR_MILLRACE_INVALID_ARGUMENT`: it is none, or was attached before.
 * `ERR_MILLRACE_CLOSED` on its streams when the store has closed meanwhile.
 */
export async function attachProducer(handle: ProducerHandle): Promise<Producer> {
  refuseOptions('attachProducer', arguments[1]);
  // Messages make plain objects of handles.
  const given = handle as { readonly port?: MessagePort; readonly lane?: LaneHandover } | null | undefined;
  const { port, lane } = given ?? {};
  if (typeof port?.postMessage === 'function' && lane !== undefined) {
    if (lane.release !== PACKAGE_VERSION) throw releaseChanged('the producer cannot be attached', 'its store');
    attachOnce(lane);
    return new Producer(port, lane);
  }
  throw invalid('attachProducer expects the handle from `store.producer()`, sent with its `transferList`');
}

/** A handle is for one: also a copy of it that was sent to another thread is the same lane. */
function attachOnce(lane: LaneHandover): void {
  if (Atomics.exchange(new Int32Array(lane.claim), 0, 1) === 0) return;
  throw invalid('the handle is already attached: call `store.producer()` for another one');
}

/** A lane of one's own: streams that are open here take appends of this thread only. */
export class Producer {
  readonly #lane: Lane;
  readonly #calls: PortCalls<ProducerRequest, StoreRequest>;
  readonly #streams = new Map<number, ProducerStream>();
  readonly #named = new Map<string, ProducerStream>();
  readonly #opening = new Map<string, Promise<ProducerStream>>();
  /** What each stream was opened with, by name. */
  readonly #options = new Map<string, StreamChanges>();
  #closing: Promise<void> | undefined;

  /** @internal */
  constructor(port: MessagePort, { ring, geometry, identity, start, released, ...limits }: LaneHandover) {
    this.#calls = new PortCalls(port, {
      handle: (request) => this.#handle(request),
      gone: () => {
        this.#fail(new MillraceError('ERR_MILLRACE_CLOSED', 'the store of this producer was closed'));
      },
    });
    this.#lane = new Lane(
      {
        role: 'producer',
        ring,
        geometry,
        identity,
        start,
        released,
        doorbell: new Doorbell(limits.doorbell),
        clock: systemClock,
        timers: systemTimers,
        maxRecordBytes: limits.maxRecordBytes,
        maxQueuedBytes: limits.maxQueuedBytes,
        policy: { interval: limits.flushInterval, isSizeAuto: limits.sealsEarly },
      },
      {
        sealed: () => {
          this.#calls.tell({ type: 'sealed' });
        },
        durable: () => undefined,
        pending: (waiting) => {
          this.#calls.hold(waiting);
        },
      },
    );
    this.#calls.tell({ type: 'attached' });
  }

  /**
   * The stream of that name, for appends of this thread alone; made, with `options`, when there is none.
   * `ERR_MILLRACE_STREAM_HELD`: another producer has it.
   */
  async stream(name: string, options: OpenStreamOptions = {}): Promise<ProducerStream> {
    checkStreamName(name);
    this.#check();
    const open = this.#named.get(name);
    const inForce = this.#options.get(name);
    // Here, so that a wrong call fails alone.
    const wanted = openingOf(name, options);
    if (inForce !== undefined) checkSameOptions(wanted.changes ?? {}, inForce);
    if (open !== undefined) return open;
    let opening = this.#opening.get(name);
    if (opening === undefined) {
      this.#options.set(name, wanted.changes ?? {});
      opening = this.#open(name, wanted).finally(() => this.#opening.delete(name));
      opening.catch(() => this.#options.delete(name));
      this.#opening.set(name, opening);
    }
    return opening;
  }

  /** Makes everything appended durable and gives all streams, and the lane, back to the store. */
  close(): Promise<void> {
    try {
      refuseOptions('close', arguments[0]);
      return (this.#closing ??= this.#close());
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** As `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #open(name: string, { config, changes }: Opening): Promise<ProducerStream> {
    const copy = { ...changes, ifNew: withUnits(copyOptions(config)) };
    const granted = (await this.#ask({ type: 'stream', name, options: copy })) as GrantedStream;
    const stream = new ProducerStream(granted, this.#host);
    this.#streams.set(granted.streamId, stream);
    this.#named.set(name, stream);
    return stream;
  }

  readonly #host: ProducerStreamHost = {
    lane: () => {
      this.#check();
      return this.#lane;
    },
    pending: () => this.#lane.pending,
    // Once the lane has ended, its ring may be another's.
    appending: (streamId) => this.#lane.failure ?? this.#lane.producer.words.markBacklog(streamId),
    hasFailed: () => this.#lane.failure !== undefined,
    release: (stream) => this.#release(stream),
    publisher: async (streamId, reference) =>
      (await this.#ask({ type: 'publisher', streamId, reference })) as KnownPublisher,
  };

  async #release({ name, state: { streamId } }: ProducerStream): Promise<void> {
    await this.#settle();
    this.#returnRefusals(streamId);
    await this.#ask({ type: 'release', streamId });
    this.#streams.delete(streamId);
    this.#named.delete(name);
    this.#options.delete(name);
  }

  #returnRefusals(streamId: number): void {
    const stream = this.#streams.get(streamId);
    if (stream !== undefined) this.#calls.tell(stream.refusedIds());
  }

  async #close(): Promise<void> {
    for (const stream of this.#streams.values()) stream.bar();
    try {
      await this.#settle();
      for (const streamId of this.#streams.keys()) this.#returnRefusals(streamId);
      await this.#ask({ type: 'close' });
    } catch (error) {
      // A store that was closed before has everything already.
      if (!isMillraceError(error, 'ERR_MILLRACE_CLOSED')) throw error;
    } finally {
      this.#fail(new MillraceError('ERR_MILLRACE_CLOSED', 'the producer was closed'));
      this.#calls.close();
    }
  }

  /** A store that has stopped ends all that was asked of it, after it has said why. */
  async #ask(request: ProducerRequest): Promise<unknown> {
    try {
      return await this.#calls.call(request);
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_CLOSED') && this.#lane.failure !== undefined) throw this.#lane.failure;
      throw error;
    }
  }

  /** Everything appended so far is durable, and in slot generations that have ended. */
  async #settle(): Promise<void> {
    await this.#lane.drained();
    this.#lane.seal();
    await this.#lane.barrier();
  }

  #handle(request: StoreRequest): unknown {
    switch (request.type) {
      case 'released':
        this.#lane.release(request.slotSequence);
        return undefined;
      case 'seal':
        if (request.due === undefined) return this.#settle();
        this.#lane.sealer.ask(request.due);
        return undefined;
      case 'closing':
        for (const stream of this.#streams.values()) stream.bar();
        this.#closing ??= Promise.resolve();
        return this.#settle();
      case 'appends': {
        const stream = this.#streams.get(request.streamId);
        return stream && this.#lane.earlierAppends(stream.state);
      }
      case 'configured': {
        const stream = this.#streams.get(request.streamId);
        if (stream !== undefined) stream.state.maxAge = request.maxAge;
        return undefined;
      }
      case 'track':
        return this.#track(request.streamId, request.contents);
      case 'failed':
        this.#fail(deserializeError(request.error));
        return undefined;
    }
  }

  async #track(streamId: number, contents: readonly Uint8Array[]): Promise<void> {
    const stream = this.#streams.get(streamId);
    if (stream === undefined) throw new MillraceError('ERR_MILLRACE_CLOSED', `stream ${streamId} was released`);
    await this.#lane.appendTracking(stream.state, sourceOf(contents));
    // On its way back: the store waits for this answer, and flushes the slot generations that have ended by then.
    if (stream.isBarred || this.#closing !== undefined) await this.#settle();
  }

  #fail(error: MillraceError): void {
    this.#lane.fail(error);
    this.#calls.hold(false);
  }

  #check(): void {
    if (this.#closing !== undefined) throw new MillraceError('ERR_MILLRACE_CLOSED', 'the producer was closed');
    if (this.#lane.failure !== undefined) throw this.#lane.failure;
  }
}

const JUDGES: Judges = { tail: { assignedEnd: (stream) => stream }, judge: conditionsJudge };

interface ProducerStreamHost {
  /** Throws a coded error when nothing can be appended. */
  lane(): Lane;
  pending(): Lane['pending'];
  /** Lets a trim in the store's thread know that the stream may have pending appends. */
  appending(streamId: number): void;
  hasFailed(): boolean;
  release(stream: ProducerStream): Promise<void>;
  /** The latest record of a publisher, as the store knows it. */
  publisher(streamId: number, reference: string): Promise<KnownPublisher>;
}

/** A stream that takes appends of this thread only. It is read from the store's thread. */
export class ProducerStream {
  /** Its name. */
  readonly name: string;
  /** @internal */
  readonly state: NamedStreamState & RefusalOwner;
  readonly #host: ProducerStreamHost;
  #references: HeldPublishers | undefined;
  #publishers: PublisherHandles | undefined;
  #barred = false;

  /** @internal */
  constructor(granted: GrantedStream, host: ProducerStreamHost) {
    const { streamId, name, nextOffset, epoch, maxAge, hasSmallFrames = false } = granted;
    this.name = name;
    this.state = {
      name,
      streamId,
      nextOffset,
      epoch,
      maxAge,
      hasSmallFrames,
      userBytes: 0,
      trackingBytes: 0,
      joinsText: false,
    };
    this.#host = host;
  }

  /** As `Stream.append`: resolves with the offset once the record is durable. */
  append(value: ValueInput, options?: RecordOptions & AppendCondition): Promise<number> {
    try {
      const bytes = snapshotValue(value);
      checkAppendOptions(options);
      if (options !== undefined) refuseSignal(options);
      const timestamp = toTimestamp(options?.timestamp);
      const expectedOffset = options && expectedOffsetOf(options);
      const key = appendKey(this.state, bytes, options);
      if (expectedOffset === undefined) return this.#lane().append(this.state, bytes, key, timestamp);
      return appendAt(JUDGES, this.#lane(), this.state, expectedOffset, bytes, key, timestamp);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** As `Stream.appendMany`: resolves with the first offset once all are durable. */
  appendMany(records: RecordList<GivenRecord>, options?: AppendCondition): Promise<number> {
    try {
      // A number is the index that `map` passes.
      if (options !== undefined && typeof options !== 'number') {
        checkOptionNames(options, APPEND_MANY_OPTIONS, 'appendMany');
        refuseSignal(options);
        const expectedOffset = expectedOffsetOf(options);
        if (expectedOffset !== undefined) {
          const append = { stream: this.state, records: copyRecords(records), expectedOffset };
          return appendManyAt(JUDGES, this.#lane(), append, false);
        }
      }
      return withCallerRecords(records, this.#lane().maxRecordBytes, (group) =>
        this.#lane().appendMany(this.state, group),
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** As `Stream.publisher`. Its ids go on where they ended, and go on in the thread that has the stream next. */
  publisher(reference: string): Publisher {
    refuseOptions('publisher', arguments[1]);
    checkReference(reference);
    this.#publishers ??= new PublisherHandles({
      stream: this.state,
      pending: this.#host.pending(),
      lane: () => this.#lane(),
      references: () => {
        // A publisher's first call asks for these long before it asks for the lane.
        this.#host.appending(this.state.streamId);
        return (this.#references ??= new HeldPublishers((named) => this.#lastPublishedOf(named)));
      },
      released: (named) => this.#references?.released(named, this.#host.hasFailed()),
    });
    return this.#publishers.get(reference);
  }

  async #lastPublishedOf(reference: string): Promise<KnownPublisher['lastPublished']> {
    const { lastPublished, refusals } = await this.#host.publisher(this.state.streamId, reference);
    if (refusals !== undefined) refusalsOf(this.state, reference).merge(refusals);
    return lastPublished;
  }

  /** Gives the stream back, once everything appended is in a segment: the store, or another producer, may append. */
  async release(): Promise<void> {
    refuseOptions('release', arguments[0]);
    this.#lane();
    this.bar();
    await this.#host.release(this);
  }

  /** @internal What the store's thread must know before it publishes again. */
  refusedIds(): ProducerRequest {
    const refusals = [...(this.state.refusals ?? [])].map(([reference, { state }]) => [reference, state] as const);
    return { type: 'refused', streamId: this.state.streamId, refusals, gaps: this.#references?.gaps ?? new Map() };
  }

  /** @internal */
  get isBarred(): boolean {
    return this.#barred;
  }

  /** @internal Appends are refused from now on. */
  bar(): void {
    this.#barred = true;
  }

  #lane(): Lane {
    const lane = this.#host.lane();
    this.#host.appending(this.state.streamId);
    if (!this.#barred) return lane;
    throw new MillraceError(
      'ERR_MILLRACE_CLOSED',
      `${this.name} was released: call producer.stream() for a new handle`,
    );
  }
}

function refuseSignal({ signal }: AppendCondition & { readonly signal?: unknown }): void {
  if (signal !== undefined) throw invalid("a producer's appends cannot be aborted: remove option signal");
}

/** A stream that the producer has open takes over no options. */
function checkSameOptions(changes: StreamChanges, inForce: StreamChanges): void {
  for (const [name, value] of Object.entries(changes)) {
    if (isDeepStrictEqual(value, inForce[name as keyof StreamChanges])) continue;
    throw invalid(
      `the producer has opened the stream with another option ${name}: ` +
        "pass it in the first call, or call configure() on the stream in the store's thread",
    );
  }
}

/** Contents that were gathered before. */
export function sourceOf(contents: readonly Uint8Array[]): TrackingSource {
  let placed = 0;
  return {
    next: () => contents[placed],
    placed: () => {
      placed += 1;
    },
  };
}
