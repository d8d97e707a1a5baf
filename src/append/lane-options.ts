/** What a lane is built from, and what it reports to its owner. */
import type { FlushReason } from '../base/channels.ts';
import type { Clock } from '../base/clock.ts';
import type { Timers } from '../base/timers.ts';
import type { HeldSlotGenerations } from '../flush/held-slot-generations.ts';
import type { Followed, Memtable } from '../memtable/memtable.ts';
import type { Doorbell } from '../ring/doorbell.ts';
import type { RingGeometry } from '../ring/geometry.ts';
import type { LogPositions } from '../ring/log-positions.ts';
import type { LaneIdentity, LaneStart, SealedSlot } from '../ring/producer.ts';
import type { LaneRole } from './block-closer.ts';
import type { Durability, DurabilityObserver, WaitDurable } from './durability.ts';
import type { SealPolicy } from './seal-rule.ts';

/** A memtable, and the log positions that it was built with. */
export interface LaneIndex {
  readonly memtable: Memtable;
  readonly positions: LogPositions;
}

export interface LaneOptions {
  readonly ring: SharedArrayBuffer;
  readonly geometry: RingGeometry;
  /**
   * The bytes at which a slot is normally full. In a diskless store, the slot is larger, and the rest is used only by a
   * large append or batch that must lie in one block. Defaults to `geometry.slotBytes`.
   */
  readonly usualSlotBytes?: number;
  readonly identity: LaneIdentity;
  /**
   * Whose lane this is. It is `undefined` in a diskless store, which need not close blocks early, because nothing is
   * written before the slot is sealed.
   */
  readonly role: LaneRole | undefined;
  readonly start: LaneStart;
  /** The sequence number of the newest slot generation that is free. All older ones are free too. */
  readonly released: number;
  /** The slot generations before `start` that await their flush. Default none. */
  readonly recovered?: readonly SealedSlot[];
  readonly doorbell: Pick<Doorbell, 'ring'>;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly maxRecordBytes: number;
  /** The limit on the bytes of appends that wait for room in the ring. `QueueBound` says when it may be exceeded. */
  readonly maxQueuedBytes: number;
  readonly policy: SealPolicy;
  /**
   * The sealed slot generation, if any, that the lane's owner holds back in order to flush it together with the next.
   */
  readonly held?: Pick<HeldSlotGenerations, 'isEmpty' | 'streams'>;
  /** How the lane waits for the WAL worker to make blocks durable. By default it waits on shared memory. */
  readonly waitDurable?: WaitDurable | undefined;
  /** Streams that readers follow. Default none. */
  readonly followed?: Followed;
  /**
   * The index of the frames that recovery found before `start`. If it is given, `followed` is ignored, because that
   * memtable was built with its own set of followed streams. By default the lane starts with an empty memtable.
   */
  readonly index?: LaneIndex;
  /** How appends become durable. Default: when the WAL worker says so. */
  readonly durability?: (observer: DurabilityObserver) => Durability;
}

/** What a lane tells its owner. */
export interface LaneObserver {
  /** Called when a slot generation has been sealed. The owner must flush it, or hold it back for the next one. */
  sealed(slot: SealedSlot, reason: FlushReason): void;
  /**
   * Called when the owner must flush the slot generation that it holds back, although no second one has been sealed.
   */
  heldDue?(): void;
  /**
   * Called when the open slot's flush is put off beyond the usual 10 s, because a slot with many streams is flushed
   * less often.
   */
  extended?(): void;
  /** Called when more of the log is durable, so that followers can read on, and after a failure. */
  durable(): void;
  /** Reports whether any append is pending. The owner must keep the process alive for that time. */
  pending(waiting: boolean): void;
}
