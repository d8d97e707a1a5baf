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
  /** What a slot holds unless a batch makes it grow. Default all of it. */
  readonly usualSlotBytes?: number;
  readonly identity: LaneIdentity;
  /** `undefined` without a WAL: nothing is written before the slot generation ends, which closes its last block. */
  readonly role: LaneRole | undefined;
  readonly start: LaneStart;
  /** Slot generations up to this one are free. */
  readonly released: number;
  /** The slot generations before `start` that await their flush. Default none. */
  readonly recovered?: readonly SealedSlot[];
  readonly doorbell: Pick<Doorbell, 'ring'>;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly maxRecordBytes: number;
  /** Bytes of appends that may wait for a full ring. */
  readonly maxQueuedBytes: number;
  readonly policy: SealPolicy;
  /** The sealed slot generation that its owner keeps back to flush it with the next. Default none. */
  readonly held?: Pick<HeldSlotGenerations, 'isEmpty' | 'streams'>;
  /** How the WAL worker's word is waited for. Default: in shared memory. */
  readonly waitDurable?: WaitDurable | undefined;
  /** Streams that readers follow. Default none. */
  readonly followed?: Followed;
  /** Of the recovered frames before `start`. Its memtable has its own `followed`. Default an empty one. */
  readonly index?: LaneIndex;
  /** How appends become durable. Default: when the WAL worker says so. */
  readonly durability?: (observer: DurabilityObserver) => Durability;
}

/** What a lane tells its owner. */
export interface LaneObserver {
  /** A slot generation ended; it is to be flushed. */
  sealed(slot: SealedSlot, reason: FlushReason): void;
  /** The held slot generation is to be flushed, although no other has followed it. */
  heldDue?(): void;
  /** The slot generation's streams have lengthened its wait. */
  extended?(): void;
  /** More of the log is durable: followers may go on. */
  durable(): void;
  /** Whether any append waits: the process must not end meanwhile. */
  pending(waiting: boolean): void;
}
