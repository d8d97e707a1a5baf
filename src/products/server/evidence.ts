/**
 * What a history token says of the records below its reader's offset. Trims and key compaction only remove records, so
 * they never contradict it, while the records that are appended after a rollback do.
 */
import { systemClock } from '../../base/clock.ts';
import { flat } from '../../base/write-text.ts';
import { xxh64 } from '../../codec/checksum.ts';
import type { ReadFrom, RecordBatch, Stream } from '../../index.ts';
import { exactTime } from '../../units/seconds.ts';
import { jsonRecordOf } from '../lines/record-lines.ts';

/** In place of the fingerprint of a record that was removed before the reader began. */
export const GONE = 'gone';

export interface Evidence {
  /** Of the record before the offset: its fingerprint, only its timestamp, or `GONE`. */
  readonly last: string;
  /** No record below the offset has a later timestamp. `Infinity` if that is not known. */
  readonly ceiling: number;
}

/** `line` is the record as JSON, which a client has too. Needs `loadChecksum`. */
export function fingerprintOf(timestamp: number, line: string): string {
  return `${timestamp}.${xxh64(Buffer.from(flat(line)))
    .toString(16)
    .padStart(16, '0')}`;
}

/** The end of a token. */
export function suffixOf({ last, ceiling }: Evidence): string {
  return ceiling === Infinity ? `.${last}` : `.${last}_${ceiling}`;
}

/** Whether `last` describes the first record of the batch. */
export function describes(last: string, batch: RecordBatch): boolean {
  return last === String(batch.timestamp(0)) || last === fingerprintOf(batch.timestamp(0), jsonRecordOf(batch, 0));
}

/** `undefined` while records below the offset may still come. */
export async function evidenceBelow(
  stream: Stream,
  offset: number,
  signal: AbortSignal,
): Promise<Evidence | undefined> {
  const { durableOffset, lastTimestamp = -Infinity } = await stream.info();
  if (offset > durableOffset) return undefined;
  const batch = await firstRecord(stream, offset - 1, signal);
  const exists = batch?.firstOffset === offset - 1;
  const last = exists ? fingerprintOf(batch.timestamp(0), jsonRecordOf(batch, 0)) : GONE;
  // Timestamps need not ascend, so a guess counts only once it is checked.
  const latest = Math.max(systemClock.now(), lastTimestamp);
  for (const ceiling of exists ? [batch.timestamp(0), latest] : [latest]) {
    if (await isCeiling(stream, offset, ceiling, signal)) return { last, ceiling };
  }
  return { last, ceiling: Infinity };
}

/** Whether no record below the offset has a later timestamp. */
export async function isCeiling(
  stream: Stream,
  offset: number,
  ceiling: number,
  signal: AbortSignal,
): Promise<boolean> {
  if (ceiling === Infinity) return true;
  const later = await firstRecord(stream, { timestamp: exactTime(ceiling + 1) }, signal);
  return later === undefined || later.firstOffset >= offset;
}

/** As a batch of one. */
export async function firstRecord(
  stream: Stream,
  from: ReadFrom,
  signal: AbortSignal,
): Promise<RecordBatch | undefined> {
  for await (const batch of stream.readBatches({ from, onTrimmed: 'skip', limit: 1, signal })) return batch;
  return undefined;
}
