/** Appends batch after batch with a bounded number of bytes on the way, and counts what is durable. */
import { Signal } from '../../base/signal.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { StreamRecord } from '../../index.ts';
import { type GroupSplit, type ValueRanges, StagedRecords } from '../../internal.ts';
import { MIB } from '../../limits/limits.ts';
import type { LineRecord } from '../../text/record-line.ts';

/** Enough to keep the WAL worker busy with full writes. */
const IN_FLIGHT_BYTES_MAX: number = 16 * MIB;
/** What a record takes beside its value: short lines are mostly this. */
const RECORD_OVERHEAD_BYTES = 16;

/** In flight in all appenders of this thread. Each slot of a ring can exceed its share of a budget by that much. */
let togetherBytes = 0;

export interface AppendTarget {
  /** What all appenders together should have in flight. Default: no limit. */
  readonly inputBytes?: number | undefined;
  appendOrThrow(records: Records, splits?: GroupSplit[], signal?: AbortSignal): Promise<number>;
}

/** Their memory may be used again when the call that takes them returns. `kept` makes a copy that stays. */
export type Records = StagedRecords | ValueRanges;

/** Records that are durable. */
export interface Kept {
  readonly records: number;
  /** Bytes of their values. */
  readonly bytes: number;
  /** Offset of the first; `undefined` without any. */
  readonly firstOffset: number | undefined;
  /** One past the last; `undefined` without any. */
  readonly nextOffset: number | undefined;
}

/** Records that came before there was where to append them. */
interface Early {
  readonly records: Records;
  readonly bytes: number;
  readonly weight: number;
}

export class BoundedAppender {
  readonly #open: (() => Promise<AppendTarget>) | undefined;
  #target: AppendTarget | undefined;
  #early: Early[] = [];
  readonly #inFlightBytesMax: number;
  readonly #settled = new Signal();
  #inFlightBytes = 0;
  #failure: { readonly error: unknown } | undefined;
  #kept: Kept = { records: 0, bytes: 0, firstOffset: undefined, nextOffset: undefined };

  /** Where to append; a function is called for the first records, so that without any no stream is made. */
  constructor(target: AppendTarget | (() => Promise<AppendTarget>), inFlightBytesMax: number = IN_FLIGHT_BYTES_MAX) {
    this.#open = typeof target === 'function' ? target : undefined;
    this.#target = typeof target === 'function' ? undefined : target;
    this.#inFlightBytesMax = inFlightBytesMax;
  }

  /** What was acknowledged so far. */
  get kept(): Kept {
    return this.#kept;
  }

  /** Throws when the records are refused, or earlier ones were: nothing comes behind those. Wait for `room` next. */
  append(records: Records): void {
    this.#throwFailure();
    if (records.length === 0) return;
    const bytes = records.valueBytes;
    const weight =
      (records instanceof StagedRecords ? records.userBytes : bytes) + records.length * RECORD_OVERHEAD_BYTES;
    this.#inFlightBytes += weight;
    togetherBytes += weight;
    if (this.#target === undefined) {
      this.#early.push({ records: records.kept(), bytes, weight });
      if (this.#early.length === 1) void this.#sendEarly();
      return;
    }
    this.#send(this.#target, records, bytes, weight);
    this.#throwFailure();
  }

  /** Resolves when there is room for more; rejects when an append failed. */
  async room(): Promise<void> {
    const left = (this.#target?.inputBytes ?? Infinity) - (togetherBytes - this.#inFlightBytes);
    await this.#until(Math.max(0, Math.min(this.#inFlightBytesMax, left)));
  }

  /** Resolves when everything appended is durable; rejects with the first failure. */
  async finish(): Promise<void> {
    await this.#until(0);
  }

  /** Resolves when nothing is on the way any more, whatever became of it. */
  async settled(): Promise<void> {
    while (this.#inFlightBytes > 0) await this.#settled.wait();
  }

  async #sendEarly(): Promise<void> {
    try {
      this.#target = await this.#open?.();
    } catch (error) {
      this.#failure = { error };
    }
    for (const { records, bytes, weight } of this.#early) {
      if (this.#failure !== undefined || this.#target === undefined) this.#settle(weight);
      else this.#send(this.#target, records, bytes, weight);
    }
    this.#early = [];
  }

  async #until(inFlightBytes: number): Promise<void> {
    while (this.#inFlightBytes > inFlightBytes && this.#failure === undefined) await this.#settled.wait();
    this.#throwFailure();
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Notes a refusal. Not async: that would keep the records, which are in the ring soon, until they are durable. */
  #send(target: AppendTarget, records: Records, bytes: number, weight: number): void {
    const splits: GroupSplit[] = [];
    let appended: Promise<number>;
    try {
      appended = target.appendOrThrow(records, splits);
    } catch (error) {
      if (records.length > 1 && isMillraceError(error, 'ERR_MILLRACE_RECORD_TOO_LARGE'))
        this.#sendEach(target, records);
      this.#fail(error, weight);
      return;
    }
    const { length } = records;
    appended.then(
      (firstOffset) => {
        // In a shared store, records of other processes may lie between the parts.
        const last = splits.at(-1) ?? { index: 0, offset: firstOffset };
        this.#kept = {
          records: this.#kept.records + length,
          bytes: this.#kept.bytes + bytes,
          firstOffset: this.#kept.firstOffset ?? firstOffset,
          nextOffset: last.offset + length - last.index,
        };
        this.#settle(weight);
      },
      (error: unknown) => {
        this.#fail(error, weight);
      },
    );
  }

  /** Up to the one that is refused: which others share its batch depends on how the input was chunked. */
  #sendEach(target: AppendTarget, records: Records): void {
    for (const [index, record] of listOf(records).entries()) {
      if (this.#failure !== undefined) return;
      const single = new StagedRecords(0);
      single.push(record, records instanceof StagedRecords ? records.publishingIds?.[index] : undefined);
      this.#inFlightBytes += RECORD_OVERHEAD_BYTES;
      togetherBytes += RECORD_OVERHEAD_BYTES;
      this.#send(target, single, single.valueBytes, RECORD_OVERHEAD_BYTES);
    }
  }

  #fail(error: unknown, weight: number): void {
    this.#failure ??= { error };
    this.#settle(weight);
  }

  #settle(weight: number): void {
    this.#inFlightBytes -= weight;
    togetherBytes -= weight;
    this.#settled.notify();
  }
}

/** Copies, with an object for each. */
export function listOf(records: Records): LineRecord[] {
  if (!(records instanceof StagedRecords))
    return records
      .kept()
      .values()
      .map((value) => ({ value }));
  return Array.from(records.toBatch(), lineRecordOf);
}

/** Of a record of `StagedRecords.toBatch`. */
export function lineRecordOf({ value, key, timestamp, headers }: StreamRecord): LineRecord {
  return {
    value,
    key,
    ...(Number.isNaN(timestamp) ? {} : { timestamp }),
    ...(headers.length === 0 ? {} : { headers }),
  };
}
