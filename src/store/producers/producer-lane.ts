/**
 * One producer's lane as the store's thread keeps it: grants streams to it, gives what it has made durable to readers
 * and to the flush, and takes everything back when the producer has closed or its thread has died.
 */
import type { MessagePort } from 'node:worker_threads';
import { assert } from '../../base/assert.ts';
import type { FlushReason } from '../../base/channels.ts';
import { systemTimers } from '../../base/timers.ts';
import { isMillraceError, MillraceError, serializeError } from '../../errors/millrace-error.ts';
import type { FlushLane, FlushScheduler } from '../../flush/scheduler.ts';
import type { Followers } from '../../read/followers.ts';
import { TRACKING_ENTRY, type TrackingEntry } from '../../record/tracking-format.ts';
import { trackingIn } from '../../record/tracking-frames.ts';
import type { LastPublished } from '../../record/tracking-state.ts';
import { Doorbell } from '../../ring/doorbell.ts';
import type { LaneStart, SealedSlot } from '../../ring/producer.ts';
import type { WritableStreamState } from '../../append/frame-appender.ts';
import type { TrackingSource } from '../../append/control-frames.ts';
import { notTrimmed } from '../../append/pending-appends.ts';
import { type RefusalOwner, refusalsOf } from '../../publishers/refused-ids.ts';
import { PortCalls } from '../../thread/port-calls.ts';
import type { GrantedStream, KnownPublisher, ProducerRequest, StoreRequest } from './handle.ts';
import { LaneView } from './lane-view.ts';

/** A lane whose files the WAL worker has open. */
export interface ServedLane extends FlushLane {
  /** Where its log goes on. */
  start: LaneStart;
  /** Slot generations up to this one are free. */
  released: number;
}

/** What the store knows of the publishers of streams that producers have. */
export interface LastIds {
  /** A publisher's record is durable. */
  published(streamId: number, reference: string, publishingId: number, offset: number): void;
  /** Its latest record. */
  publisher(streamId: number, reference: string): LastPublished | undefined;
}

export type StreamRequest = Extract<ProducerRequest, { type: 'stream' }>;

export interface ProducerLaneOptions {
  readonly lane: ServedLane;
  readonly port: MessagePort;
  readonly doorbell: SharedArrayBuffer;
  readonly flush: FlushScheduler;
  /** Opens the stream and takes it from the store's own lane; everything that was appended to it is in segments. */
  readonly grant: (request: StreamRequest, to: ProducerLane) => Promise<WritableStreamState>;
  /** The stream is the store's own again. */
  readonly ungrant: (streamId: number) => void;
  /** Writes tracking into the store's own lane, in the turn of this call; resolves when it is durable. */
  readonly rewrite: (stream: WritableStreamState, contents: readonly Uint8Array[]) => Promise<void>;
  readonly publishers: LastIds;
  readonly followers: Followers;
  /** The lane is free. */
  readonly ended: () => void;
}

/** Tracking that was sent to the producer, and that it has not confirmed. */
interface SentTracking {
  readonly streamId: number;
  readonly contents: readonly Uint8Array[];
  readonly answer: Promise<unknown>;
  /** Set once it has entered the store's own lane instead. */
  rewritten?: Promise<void>;
}

export class ProducerLane {
  readonly view: LaneView;
  readonly #options: ProducerLaneOptions;
  readonly #calls: PortCalls<StoreRequest, ProducerRequest>;
  readonly #held = new Map<number, RefusalOwner>();
  /** Oldest first. */
  readonly #unconfirmed = new Set<SentTracking>();
  /** By stream id. */
  readonly #returning = new Map<number, Promise<void>>();
  #attached = false;
  #failure: MillraceError | undefined;
  /** The lane is free, and may be another producer's already. */
  #over = false;
  /** The end of the lane: by the producer's wish, or since it is gone. */
  #ending: Promise<void> | undefined;

  constructor(options: ProducerLaneOptions) {
    this.#options = options;
    const { ring, geometry, start } = options.lane;
    this.view = new LaneView(ring, geometry, start, options.followers, {
      frame: (header, view, at) => {
        const { streamId, firstOffset, offsetSpan, userBytes, frameBytes, extensionBytes } = header;
        const state = this.#held.get(streamId);
        if (state === undefined) return;
        state.nextOffset = firstOffset + offsetSpan;
        state.userBytes += userBytes;
        state.trackingBytes += offsetSpan === 0 ? frameBytes : extensionBytes;
        if (extensionBytes > 0) this.#published(trackingIn(view, at, header), streamId);
      },
      ended: (slot) => {
        options.flush.add(options.lane, [slot], Promise.resolve());
      },
    });
    this.#calls = new PortCalls(options.port, {
      handle: (request) => this.#handle(request),
      gone: () => {
        this.#ending ??= this.#takeBack();
        this.#ending.catch(() => undefined);
      },
    });
    void this.#watch();
  }

  /** Streams that the producer has. */
  get streams(): number {
    return this.#held.size;
  }

  /** Slot generations that are not in segments yet. */
  get slotsInUse(): number {
    return this.view.slotSequence - this.#options.lane.released - (this.view.holdsBlocks ? 0 : 1);
  }

  /** A slot generation is in a segment. */
  release(slot: SealedSlot): void {
    this.view.memtable.dropThrough(slot.slotSequence);
    this.#options.lane.released = slot.slotSequence;
    this.#calls.tell({ type: 'released', slotSequence: slot.slotSequence });
  }

  /** Where the log goes on when all of it is in segments. */
  get cleanStart(): LaneStart | undefined {
    const { slotSequence, nextBlock, holdsBlocks } = this.view;
    const isClean = this.view.caughtUp && !holdsBlocks && this.#options.lane.released === slotSequence - 1;
    return isClean ? { slotSequence, blockSequence: nextBlock } : undefined;
  }

  /**
   * Takes in what has become durable. Also before each read: whoever was told of an acknowledgement by the producer may
   * read here before this thread was woken.
   */
  look(): void {
    const before = this.view.nextBlock;
    this.view.look();
    if (this.view.nextBlock !== before) this.#options.followers.wakeDurable(this.view.memtable, this.view.durableEnd);
  }

  /** Ends what the producer has in its ring, for the flush to take. With `last`, it takes no appends any more. */
  async seal(last: boolean): Promise<void> {
    if (this.#ending === undefined && this.#attached) {
      try {
        await this.#calls.call({ type: last ? 'closing' : 'seal' });
      } catch (error) {
        // Gone meanwhile: what it has left behind is taken over.
        if (!isMillraceError(error, 'ERR_MILLRACE_CLOSED')) throw error;
      }
    }
    this.look();
    await this.#ending;
  }

  configured(streamId: number, maxAge: number | undefined): void {
    if (this.#held.has(streamId)) this.#calls.tell({ type: 'configured', streamId, maxAge });
  }

  /** Asks the producer to end its slot generation, without waiting for a thread that may be busy. */
  sealSoon(reason: FlushReason): void {
    if (this.#ending === undefined && this.view.holdsBlocks) this.#calls.tell({ type: 'seal', due: reason });
  }

  /** As `Lane.earlierAppends`. The producer's thread may be busy, so it is asked only if the ring cannot tell. */
  async earlierAppends(streamId: number): Promise<void> {
    if (this.#failure !== undefined) return;
    const { view } = this;
    if (this.#ending === undefined && view.words.hasBacklog(streamId)) {
      try {
        await this.#calls.call({ type: 'appends', streamId });
        return;
      } catch (error) {
        if (!isMillraceError(error, 'ERR_MILLRACE_CLOSED')) throw error;
        if (view.words.hasBacklog(streamId)) throw this.#failure ?? notTrimmed('may have ended with its thread', error);
      }
    }
    await this.#whenSeen(view.words.promisedBlocks(view.nextBlock)).finally(systemTimers.hold());
  }

  /** Resolves when the blocks before `nextBlock` are durable. */
  async #whenSeen(nextBlock: number): Promise<void> {
    while (!this.#over) {
      this.look();
      if (this.view.nextBlock >= nextBlock) return;
      if (this.#failure !== undefined) throw this.#failure;
      await this.view.words.waitDurable(this.view.nextBlock);
    }
  }

  /** Settles when a stream that the producer is giving back has arrived; `undefined` for any other. */
  returning(streamId: number): Promise<void> | undefined {
    return this.#returning.get(streamId);
  }

  /** Writes tracking of a stream that the producer has, or had when it died; resolves when it is durable. */
  async track(streamId: number, source: TrackingSource): Promise<void> {
    const contents: Uint8Array[] = [];
    for (let content = source.next(); content !== undefined; content = source.next()) {
      contents.push(content);
      source.placed();
    }
    const sent: SentTracking = { streamId, contents, answer: this.#calls.call({ type: 'track', streamId, contents }) };
    this.#unconfirmed.add(sent);
    try {
      await sent.answer;
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_CLOSED') || this.#failure !== undefined) throw error;
      // The lane is waited for in shared memory, which keeps no process alive.
      const release = systemTimers.hold();
      await Promise.resolve(this.#returning.get(streamId) ?? this.#ending).finally(release);
      if (sent.rewritten === undefined) throw this.#failure ?? error;
      await sent.rewritten;
    } finally {
      this.#unconfirmed.delete(sent);
    }
  }

  /** Nothing more becomes durable. */
  fail(error: MillraceError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#calls.tell({ type: 'failed', error: serializeError(error, 'ERR_MILLRACE_WORKER_DIED') });
    this.#calls.close();
    this.view.words.wake();
  }

  #published(entries: readonly TrackingEntry[], streamId: number): void {
    for (const entry of entries) {
      if (entry.type !== TRACKING_ENTRY.publisher) continue;
      this.#options.publishers.published(streamId, entry.reference, entry.publishingId, entry.offset);
    }
  }

  async #handle(request: ProducerRequest): Promise<GrantedStream | KnownPublisher | undefined> {
    switch (request.type) {
      case 'attached':
        this.#attached = true;
        return undefined;
      case 'sealed':
        this.look();
        return undefined;
      case 'stream': {
        const state = await this.#options.grant(request, this);
        if (this.#ending !== undefined) {
          this.#options.ungrant(state.streamId);
          throw new MillraceError('ERR_MILLRACE_CLOSED', 'the producer was closed');
        }
        this.#held.set(state.streamId, state);
        const { streamId, nextOffset, epoch, maxAge, hasSmallFrames = false } = state;
        return { streamId, name: request.name, nextOffset, epoch, maxAge, hasSmallFrames };
      }
      case 'publisher':
        // What this producer has published before is known when all that is durable was seen.
        this.look();
        return {
          lastPublished: this.#options.publishers.publisher(request.streamId, request.reference),
          refusals: this.#held.get(request.streamId)?.refusals?.get(request.reference)?.handOver(),
        };
      case 'refused': {
        const state = this.#held.get(request.streamId);
        if (state === undefined) return undefined;
        for (const [reference, refusals] of request.refusals) refusalsOf(state, reference).merge(refusals);
        for (const [reference, gaps] of request.gaps) state.refusals?.get(reference)?.passed(gaps);
        return undefined;
      }
      case 'release':
        await this.#return([request.streamId], () => this.#release(request.streamId));
        return undefined;
      case 'close':
        this.#ending ??= this.#return([...this.#held.keys()], () => this.#takeBack());
        await this.#ending;
        return undefined;
    }
  }

  /** Tracking that crossed the producer's request enters its lane before `flush` runs; later tracking waits. */
  async #return(streamIds: readonly number[], flush: () => Promise<void>): Promise<void> {
    const returned = Promise.allSettled([...this.#unconfirmed].map(({ answer }) => answer)).then(flush);
    for (const streamId of streamIds) this.#returning.set(streamId, returned);
    try {
      await returned;
    } finally {
      for (const streamId of streamIds) this.#returning.delete(streamId);
    }
  }

  async #release(streamId: number): Promise<void> {
    // A producer that died may have left tracking of the stream in a slot generation that has not ended.
    if (this.#ending !== undefined) return this.#ending;
    this.look();
    await this.#options.flush.drain();
    this.#giveBack(streamId);
  }

  /** All of the lane is durable and in slot generations that have ended. */
  async #end(): Promise<void> {
    this.look();
    await this.#options.flush.drain();
    for (const streamId of [...this.#held.keys()]) this.#giveBack(streamId);
    const { lane } = this.#options;
    lane.start = { slotSequence: this.view.slotSequence, blockSequence: this.view.nextBlock };
    assert(!this.view.holdsBlocks && lane.released === lane.start.slotSequence - 1, 'a lane ends empty');
    this.#over = true;
    this.view.words.wake();
    this.#options.ended();
  }

  /** The producer writes no more: what it closed or parked becomes durable all the same, and the rest is lost. */
  async #takeBack(): Promise<void> {
    const doorbell = new Doorbell(this.#options.doorbell);
    this.view.words.publishClosed(this.view.words.promisedBlocks(this.view.nextBlock));
    doorbell.ring();
    // Looks first, asks then: behind the last closed block nothing more becomes durable, and a wait would never end.
    this.look();
    while (!this.view.caughtUp && this.#failure === undefined) {
      await this.view.words.waitDurable(this.view.nextBlock);
      this.look();
    }
    if (this.#failure !== undefined) return;
    this.view.endSlotGeneration();
    doorbell.ring();
    await this.#end();
  }

  /** Unconfirmed tracking enters the store's own lane in the same step, so that nothing newer comes before it. */
  #giveBack(streamId: number): void {
    const stream = this.#held.get(streamId);
    if (stream === undefined) return;
    this.#held.delete(streamId);
    this.#options.ungrant(streamId);
    for (const sent of this.#unconfirmed) {
      if (sent.streamId !== streamId) continue;
      sent.rewritten = this.#options.rewrite(stream, sent.contents);
      sent.rewritten.catch(() => undefined);
    }
  }

  /** Looks whenever the WAL worker has made more durable. */
  async #watch(): Promise<void> {
    const { words } = this.view;
    while (this.#failure === undefined && !this.#over) {
      this.look();
      await words.waitDurable(this.view.nextBlock);
    }
  }
}
