/** The producers of a store: which lanes there are, who has them, and which streams they hold. */
import { MessageChannel } from 'node:worker_threads';
import { PACKAGE_VERSION } from '../../base/package-version.ts';
import type { SealPolicy } from '../../append/seal-rule.ts';
import type { FlushReason } from '../../base/channels.ts';
import { setImmediate } from '../../base/event-loop.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { checkOptionNames } from '../../errors/option-names.ts';
import type { FlushScheduler } from '../../flush/scheduler.ts';
import type { Followers } from '../../read/followers.ts';
import { PRODUCERS_MAX, SLOT_BYTES_MAX, SLOT_BYTES_MIN, SLOTS_MAX, SLOTS_MIN } from '../../limits/limits.ts';
import { geometryProblem, type RingGeometry, sameGeometry } from '../../ring/geometry.ts';
import type { LaneStart, SealedSlot } from '../../ring/producer.ts';
import type { WritableStreamState } from '../../append/frame-appender.ts';
import type { TrackingSource } from '../../append/control-frames.ts';
import type { Lane } from '../../append/lane.ts';
import type { OpenStreamOptions } from '../../stream/stream-options.ts';
import { toBytes } from '../../units/values.ts';
import { resized } from '../config/geometry.ts';
import { invalid, optional } from '../../errors/argument-checks.ts';
import { sourceOf } from './producer-thread.ts';
import { CLAIM_BYTES, type LaneHandover, ProducerHandle, type ProducerOptions } from './handle.ts';
import { ProducerLane, type LastIds, type ServedLane, type StreamRequest } from './producer-lane.ts';
import type { LaneView } from './lane-view.ts';
import { Turns } from '../../base/turns.ts';

/** A lane whose files are there and hold nothing that is in no segment. */
export interface IdleLane {
  readonly lane: number;
  readonly geometry: RingGeometry;
  readonly start: LaneStart;
}

/** What producers need of the store. */
export interface ProducersHost {
  readonly own: () => Lane;
  readonly flush: FlushScheduler;
  readonly doorbell: SharedArrayBuffer;
  /** Of a new lane, by default. */
  readonly geometry: RingGeometry;
  readonly limits: Pick<LaneHandover, 'maxQueuedBytes'> & { readonly policy: SealPolicy };
  readonly isSlotSizeGiven: boolean;
  readonly storeId: Uint8Array;
  readonly maxRecordBytes: (geometry: RingGeometry) => number;
  /** Makes the files of a lane where there are none, and has the WAL worker serve it. */
  readonly serve: (
    lane: number,
    geometry: RingGeometry,
    start: LaneStart | undefined,
    isSlotSizeGiven: boolean,
  ) => Promise<ServedLane>;
  /** Everything appended to the store's own lane is in segments when this resolves. */
  readonly flushOwn: () => Promise<void>;
  readonly publishers: LastIds;
  readonly followers: Followers;
}

/** A producer, for `stats()`. */
export interface ProducerStats {
  readonly lane: number;
  readonly slots: number;
  readonly slotBytes: number;
  /** Slots that hold records which are in no segment yet. */
  readonly slotsInUse: number;
  /** Streams that the producer has. */
  readonly streams: number;
}

const OPTION_NAMES = new Set(['slots', 'slotBytes']);

interface Holder {
  readonly name: string;
  readonly producer: ProducerLane;
  /** The stream is on its way from the store's own lane; `undefined` once it has arrived. */
  moving: Promise<unknown> | undefined;
  /** It has arrived, and the answer that tells the producer may not be sent yet. */
  untold?: Promise<void> | undefined;
}

export class Producers {
  readonly #host: ProducersHost;
  readonly #lanes = new Map<number, { readonly lane: ServedLane; producer: ProducerLane | undefined }>();
  /** On disk only. */
  readonly #idle: Map<number, IdleLane>;
  readonly #holders = new Map<number, Holder>();
  /** Opens a stream for a producer, which `take` gives it before it can be deleted. The store sets it. */
  openStream:
    | (<Taken>(name: string, options: OpenStreamOptions, take: (state: WritableStreamState) => Taken) => Promise<Taken>)
    | undefined;
  #closed: MillraceError | undefined;
  /** Lanes are made one after the other. */
  readonly #making = new Turns();

  constructor(host: ProducersHost, idle: readonly IdleLane[]) {
    this.#host = host;
    this.#idle = new Map(idle.map((lane) => [lane.lane, lane]));
  }

  /** Makes a lane for another thread. */
  create(options: ProducerOptions): Promise<ProducerHandle> {
    return this.#making.take(() => this.#create(options));
  }

  /** Throws `ERR_MILLRACE_STREAM_HELD` when a producer has the stream. */
  refuseHeld(streamId: number): void {
    if (this.#holders.size === 0) return;
    const holder = this.#holders.get(streamId);
    if (holder !== undefined) throw held(holder.name);
  }

  /** As `refuseHeld`, for all streams whose names match. */
  refuseHeldNames(matches: (name: string) => boolean): void {
    for (const { name } of this.#holders.values()) if (matches(name)) throw held(name);
  }

  /** Whether a producer has the stream, or is about to get it. */
  isGranted(streamId: number): boolean {
    return this.#holders.has(streamId);
  }

  /** Whether a producer has the stream, and the store's own lane nothing of it any more. */
  holds(streamId: number): boolean {
    const holder = this.#holders.get(streamId);
    return holder !== undefined && holder.moving === undefined;
  }

  /** Whether nothing was appended to the slot generation of the store's own lane. */
  ownIsEmpty(): boolean {
    return this.#host.own().producer.slotUsedBytes === 0;
  }

  /** Where a stream that a producer has can be read; `undefined` when the store's own lane has it. */
  viewOf(streamId: number): LaneView | undefined {
    if (this.#holders.size === 0) return undefined;
    const holder = this.#holders.get(streamId);
    if (holder === undefined || holder.moving !== undefined) return undefined;
    holder.producer.look();
    return holder.producer.view;
  }

  /** As `Lane.earlierAppends`, of whoever has the stream. */
  earlierAppends(stream: WritableStreamState): Promise<unknown> | undefined {
    const { streamId } = stream;
    const holder = this.#holders.get(streamId);
    const own = this.#host.own();
    if (holder !== undefined && holder.moving === undefined)
      own.pending.watch(streamId, holder.producer.earlierAppends(streamId));
    return own.earlierAppends(stream);
  }

  /** Writes tracking of a stream through whoever has it. */
  track(stream: WritableStreamState, source: TrackingSource): Promise<void> {
    const holder = this.#holders.get(stream.streamId);
    if (holder === undefined) return this.#host.own().appendTracking(stream, source);
    const again = (): Promise<void> => this.track(stream, source);
    // In the lane that the stream leaves, it could come behind the stream's last slot generation.
    const passing = holder.moving ?? holder.untold ?? holder.producer.returning(stream.streamId);
    if (passing !== undefined) return passing.then(again, again);
    return holder.producer.track(stream.streamId, source);
  }

  /** A slot generation of a producer is in a segment. */
  released(lane: number, slot: SealedSlot): void {
    this.#lanes.get(lane)?.producer?.release(slot);
  }

  /** Ends what producers have in their rings, for the flush to take. */
  async seal(last: boolean): Promise<void> {
    await Promise.all(this.#producers().map((producer) => producer.seal(last)));
  }

  /** What each producer has in no segment. */
  unflushed(): (Pick<LaneView, 'memtable' | 'durableEnd'> & { seal(reason: FlushReason): void })[] {
    return this.#producers().map((producer) => {
      producer.look();
      return {
        memtable: producer.view.memtable,
        durableEnd: producer.view.durableEnd,
        seal: (why) => producer.sealSoon(why),
      };
    });
  }

  /** Gives the flush what producers have had acknowledged, without asking them. The WAL worker has ended. */
  endDurable(): void {
    for (const producer of this.#producers()) producer.view.endDurable();
  }

  /** Nothing more becomes durable. */
  fail(error: MillraceError): void {
    this.#closed ??= error;
    for (const producer of this.#producers()) producer.fail(error);
  }

  /** All lanes that have files, in use or not. */
  lanes(): Pick<IdleLane, 'lane' | 'geometry'>[] {
    return [...[...this.#lanes.values()].map(({ lane }) => lane), ...this.#idle.values()];
  }

  /** Lanes whose whole log is in segments. */
  cleanLanes(): IdleLane[] {
    const served = [...this.#lanes.values()].flatMap(({ lane, producer }) => {
      const start = producer === undefined ? lane.start : producer.cleanStart;
      return start === undefined ? [] : [{ lane: lane.lane, geometry: lane.geometry, start }];
    });
    return [...served, ...this.#idle.values()];
  }

  /** Lanes with a ring that no producer has. */
  free(): ServedLane[] {
    return [...this.#lanes.values()].flatMap(({ lane, producer }) => (producer === undefined ? [lane] : []));
  }

  stats(): ProducerStats[] {
    return [...this.#lanes.values()].flatMap(({ lane, producer }) => {
      if (producer === undefined) return [];
      return [{ lane: lane.lane, ...lane.geometry, slotsInUse: producer.slotsInUse, streams: producer.streams }];
    });
  }

  /** Whether no thread has a lane of its own. */
  get isEmpty(): boolean {
    return this.#producers().length === 0;
  }

  #check(): void {
    if (this.#closed !== undefined) throw this.#closed;
  }

  /** A producer checks timestamps against the `maxAge` of its streams. */
  configured(streamId: number, maxAge: number | undefined): void {
    if (this.#holders.has(streamId)) for (const producer of this.#producers()) producer.configured(streamId, maxAge);
  }

  #producers(): ProducerLane[] {
    return [...this.#lanes.values()].flatMap(({ producer }) => (producer === undefined ? [] : [producer]));
  }

  async #create(options: ProducerOptions): Promise<ProducerHandle> {
    this.#check();
    checkOptionNames(options, OPTION_NAMES, 'store.producer');
    const slots = optional('slots', options.slots, SLOTS_MIN, SLOTS_MAX);
    const slotBytes = optional('slotBytes', toBytes('slotBytes', options.slotBytes), SLOT_BYTES_MIN, SLOT_BYTES_MAX);
    const geometry = resized(this.#host.geometry, { slots, slotBytes });
    const problem = geometryProblem(geometry);
    if (problem !== undefined)
      throw invalid(`options slots ${geometry.slots}, slotBytes ${geometry.slotBytes}: ${problem}`);
    const isSlotSizeGiven = options.slotBytes !== undefined || this.#host.isSlotSizeGiven;
    const lane = await this.#laneOf(geometry, isSlotSizeGiven);
    this.#check();
    const { port1, port2 } = new MessageChannel();
    const entry = { lane, producer: undefined as ProducerLane | undefined };
    entry.producer = new ProducerLane({
      lane,
      port: port1,
      doorbell: this.#host.doorbell,
      flush: this.#host.flush,
      grant: (request, to) => this.#grant(request, to),
      ungrant: (streamId) => this.#holders.delete(streamId),
      rewrite: (stream, contents) => this.#host.own().appendTracking(stream, sourceOf(contents)),
      publishers: this.#host.publishers,
      followers: this.#host.followers,
      ended: () => {
        entry.producer = undefined;
      },
    });
    this.#lanes.set(lane.lane, entry);
    const { limits, storeId, doorbell } = this.#host;
    return new ProducerHandle(port2, {
      ring: lane.ring,
      geometry,
      identity: { lane: lane.lane, storeId },
      start: lane.start,
      released: lane.released,
      doorbell,
      maxRecordBytes: this.#host.maxRecordBytes(geometry),
      maxQueuedBytes: limits.maxQueuedBytes,
      flushInterval: limits.policy.interval,
      sealsEarly: limits.policy.isSizeAuto && !isSlotSizeGiven,
      claim: new SharedArrayBuffer(CLAIM_BYTES),
      release: PACKAGE_VERSION,
    });
  }

  /** A lane that is free, or another one. Files of another shape are left for producers that ask for theirs. */
  async #laneOf(geometry: RingGeometry, isSlotSizeGiven: boolean): Promise<ServedLane> {
    const free = this.free().find((lane) => sameGeometry(lane.geometry, geometry));
    if (free !== undefined) return free;
    const idle = [...this.#idle.values()].find((lane) => sameGeometry(lane.geometry, geometry));
    let number = idle?.lane ?? 1;
    while (idle === undefined && (this.#lanes.has(number) || this.#idle.has(number))) number += 1;
    if (number > PRODUCERS_MAX) {
      throw new MillraceError(
        'ERR_MILLRACE_TOO_MANY_PRODUCERS',
        `the store already has the maximum of ${PRODUCERS_MAX} producers: close one first`,
        { details: { limit: PRODUCERS_MAX } },
      );
    }
    const lane = await this.#host.serve(number, geometry, idle?.start, isSlotSizeGiven);
    this.#idle.delete(number);
    this.#lanes.set(number, { lane, producer: undefined });
    return lane;
  }

  async #grant({ name, options }: StreamRequest, producer: ProducerLane): Promise<WritableStreamState> {
    this.#check();
    const taken = await this.openStream?.(name, options, (state) => {
      this.refuseHeld(state.streamId);
      const holder: Holder = { name, producer, moving: undefined };
      holder.moving = this.#leaveOwnLane(state);
      this.#holders.set(state.streamId, holder);
      return { state, holder };
    });
    if (taken === undefined) throw new MillraceError('ERR_MILLRACE_CLOSED', 'the store was closed');
    const { state, holder } = taken;
    try {
      await holder.moving;
      holder.moving = undefined;
      holder.untold = new Promise<void>((resolve) => setImmediate(resolve)).then(() => (holder.untold = undefined));
      return state;
    } catch (error) {
      this.#holders.delete(state.streamId);
      throw error;
    }
  }

  /**
   * What a stream has in no segment lies in one lane at any time: so lanes are recovered, and flushed, in any order.
   * A stream that nothing was ever appended to has nothing to leave behind.
   */
  async #leaveOwnLane(stream: WritableStreamState): Promise<void> {
    // What waits for room in the ring is counted when it enters it.
    await this.#host.own().drained();
    const { nextOffset, userBytes, trackingBytes, epoch } = stream;
    if (nextOffset + userBytes + trackingBytes + epoch > 0) await this.#host.flushOwn();
  }
}

/** The error for a stream that another lane has. */
function held(name: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_STREAM_HELD',
    `${name} is held by a producer in another thread: append there, or have it call release() first`,
    { details: { stream: name } },
  );
}
