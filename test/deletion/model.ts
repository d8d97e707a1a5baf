/** What must, may and must not remain of a stream's records. Pure. Times are true ones, except for timestamps. */
import { DAY } from './history.ts';
import type { StreamChanges } from '../../src/stream/stream-options.ts';

const TOMBSTONE_RETENTION = DAY;

export interface ModelRecord {
  /** Unique, and repeated throughout the value. Absent in a tombstone. */
  readonly marker: string | undefined;
  /** A marker too, shared by the records of that key in this stream. */
  readonly key: string | undefined;
  readonly offset: number;
  readonly timestamp: number;
  readonly appendedAt: number;
  readonly userBytes: number;
  /** Some rule has allowed its removal, if only for a moment. */
  mayBeGone?: boolean;
  /** That rule was key compaction. */
  mayBeCompacted?: boolean;
}

export class ModelStream {
  /** From the log start on, as far as the store has told of it. */
  records: ModelRecord[] = [];
  nextOffset = 0;
  options: StreamChanges = {};
  /** Records outside the log, and when they died. */
  readonly #removed = new Map<ModelRecord, number>();
  readonly #changedAt = { deletionDeadline: 0, retention: 0, cleanup: 0 };
  /** Size retention counts a truncated run in full. */
  #truncatedBytes = 0;

  configure(options: StreamChanges, now: number): void {
    for (const name of ['deletionDeadline', 'retention', 'cleanup'] as const) {
      const isSame = JSON.stringify(options[name]) === JSON.stringify(this.options[name]);
      if (name in options && !isSame) this.#changedAt[name] = now;
    }
    this.options = { ...this.options, ...options };
  }

  trim(before: number, now: number): void {
    this.#remove(({ offset }) => offset < before, now);
  }

  truncate(from: number, now: number): void {
    for (const { offset, userBytes } of this.records) if (offset >= from) this.#truncatedBytes += userBytes;
    this.#remove(({ offset }) => offset >= from, now);
    this.nextOffset = from;
  }

  /**
   * Every record ever appended, and when it died or will die if nothing else happens; `Infinity` for never. Records
   * still in the log live longer by the `lags`.
   */
  deaths(now: number, lags = { expired: 0, replaced: 0 }): Map<ModelRecord, number> {
    const deaths = new Map(this.#removed);
    // When a future record gives way depends on rewrites and downtime. `checkExpired` sees that it does in the end.
    const future = this.records.findIndex(({ timestamp }) => timestamp > now + DAY);
    const expiries = this.expiries(future < 0 ? this.records : this.records.slice(0, future), now);
    for (const record of this.records) {
      const expiredAt = Math.max(expiries.get(record) ?? Infinity, this.#changedAt.retention);
      deaths.set(record, Math.min(expiredAt + lags.expired, this.#replacedAt(record) + lags.replaced));
    }
    return deaths;
  }

  /** When a record that died then must be in no file. A new deadline counts from when it was set. */
  dueAt(diedAt: number): number {
    return Math.max(diedAt, this.#changedAt.deletionDeadline) + (this.options.deletionDeadline ?? Infinity);
  }

  /** Marks what the store may remove by itself if it takes the time to be `clock`. */
  allowRemovals(clock: number): void {
    const maxBytes = this.options.retention?.maxBytes ?? Infinity;
    for (const record of this.records) {
      // A tombstone ages from its append at the earliest, whatever its timestamp.
      const aged = { ...record, timestamp: record.appendedAt };
      if (this.#replacedAt(record) < Infinity || this.isExpiredTombstone(aged, clock)) {
        record.mayBeGone = record.mayBeCompacted = true;
      }
    }
    // Records that may be gone hold up no others.
    const blocking = this.records.filter((record) => !record.mayBeGone || this.#hasExpired(record, clock));
    for (const [record, expiry] of this.expiries(blocking, clock, true)) if (expiry <= clock) record.mayBeGone = true;
    let laterBytes = this.#truncatedBytes;
    for (const record of this.records.toReversed()) {
      if (laterBytes >= maxBytes) record.mayBeGone = true;
      laterBytes += record.userBytes;
    }
  }

  isExpiredTombstone({ marker, key, timestamp }: ModelRecord, clock: number): boolean {
    const isTombstone = marker === undefined && key !== undefined && this.options.cleanup === 'compact';
    return isTombstone && timestamp + TOMBSTONE_RETENTION <= clock;
  }

  #hasExpired({ timestamp }: ModelRecord, clock: number): boolean {
    return timestamp + (this.options.retention?.maxAge ?? Infinity) <= clock;
  }

  /**
   * Records expire in offset order. Those stamped more than a day ahead count from their append, and go with the next
   * one that is not, unless key compaction drops that first. `earliest` assumes that it does not.
   */
  expiries(records: readonly ModelRecord[], clock: number, earliest = false): Map<ModelRecord, number> {
    const maxAge = this.options.retention?.maxAge ?? Infinity;
    const expiries = new Map<ModelRecord, number>();
    const waiting: ModelRecord[] = [];
    let expiry = 0;
    for (const record of records) {
      waiting.push(record);
      const isFuture = record.timestamp > clock + DAY;
      expiry = Math.max(expiry, (isFuture ? record.appendedAt : record.timestamp) + maxAge, record.appendedAt);
      if (isFuture || (record.mayBeCompacted === true && waiting.length > 1 && !earliest)) continue;
      for (const expiring of waiting.splice(0)) expiries.set(expiring, expiry);
    }
    return expiries;
  }

  #replacedAt({ key, offset }: ModelRecord): number {
    if (key === undefined || this.options.cleanup !== 'compact') return Infinity;
    const next = this.records.find((later) => later.offset > offset && later.key === key);
    return Math.max(next?.appendedAt ?? Infinity, this.#changedAt.cleanup);
  }

  #remove(isRemoved: (record: ModelRecord) => boolean, now: number): void {
    const deaths = this.deaths(now);
    for (const record of this.records.filter(isRemoved)) {
      this.#removed.set(record, Math.min(now, deaths.get(record) ?? now));
    }
    this.records = this.records.filter((record) => !isRemoved(record));
  }
}
