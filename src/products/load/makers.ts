/** The records of each call: made up, or the user's. */
import { bufferOver } from '../../base/buffer-over.ts';
import { invalid } from '../../errors/argument-checks.ts';
import type { AppendOptions, GivenRecord } from '../../index.ts';
import { checkedRecord } from '../../internal.ts';
import { MIB } from '../../limits/limits.ts';
import { keyNumberOf, sendersOf } from './plan.ts';
import { recordPool } from './records.ts';
import type { LoadSettings } from './settings.ts';
import { ID_HEADER, writeStamp } from './stamp.ts';

/** A call ends with the record that reaches this. */
const CALL_BYTES: number = 16 * MIB;
/** Below this, records of the pool have no room for what they are made of. */
const POOL_BYTES_MIN = 128;
const NEWLINE = 10;

export interface LoadRecord extends AppendOptions {
  readonly value: Uint8Array | null;
}

export interface Call {
  readonly firstId: number;
  readonly length: number;
  /** Of the values. */
  readonly bytes: number;
  records(): LoadRecord[];
  /** The values as lines, if that is all there is to the records. */
  lines(): Buffer | undefined;
}

/** Makes up to `count` records of one sender. It makes none while it waits for a file. */
export type Maker = (firstId: number, count: number) => Call;

/** `undefined` while it waits for a file. */
export type OwnRecords = (id: number) => LoadRecord | undefined;

type MakerSettings = Pick<LoadSettings, 'recordBytes' | 'keys' | 'threads' | 'followers' | 'verify'>;

export function makerOf(settings: MakerSettings, own?: OwnRecords): Maker {
  return own === undefined ? madeUp(settings) : ofOwn(settings, own);
}

/** Each is a stamp, and then text that compresses as JSON does. */
function madeUp(settings: MakerSettings): Maker {
  const { recordBytes, keys } = settings;
  const step = sendersOf(settings);
  const lineBytes = recordBytes + 1;
  const values = recordPool(Math.max(recordBytes, POOL_BYTES_MIN));
  const pool = Buffer.alloc(values.length * lineBytes, NEWLINE);
  for (const [index, value] of values.entries()) value.copy(pool, index * lineBytes, 0, recordBytes);
  let next = 0;
  return (firstId, count) => {
    const length = Math.min(count, Math.ceil(CALL_BYTES / lineBytes));
    const text = Buffer.allocUnsafe(length * lineBytes);
    for (let at = 0; at < text.length;) {
      const copied = pool.copy(text, at, next);
      at += copied;
      next = (next + copied) % pool.length;
    }
    for (let index = 0; index < length; index += 1) writeStamp(text, index * lineBytes, firstId + index * step);
    const records = (): LoadRecord[] => {
      const { buffer, byteOffset } = text;
      const list: LoadRecord[] = [];
      for (let index = 0; index < length; index += 1) {
        const value = bufferOver(buffer, byteOffset + index * lineBytes, recordBytes);
        list.push(keys === 0 ? { value } : { value, key: `key-${keyNumberOf(firstId + index * step, settings)}` });
      }
      return list;
    };
    return { firstId, length, bytes: length * recordBytes, records, lines: () => (keys === 0 ? text : undefined) };
  };
}

function ofOwn(settings: MakerSettings, own: OwnRecords): Maker {
  const step = sendersOf(settings);
  const isRead = settings.verify || settings.followers > 0;
  return (firstId, count) => {
    const list: LoadRecord[] = [];
    let bytes = 0;
    for (let id = firstId; list.length < count && bytes < CALL_BYTES; id += step) {
      const record = own(id);
      if (record === undefined) break;
      bytes += record.value?.length ?? 0;
      list.push(isRead ? { ...record, headers: [...(record.headers ?? []), [ID_HEADER, String(id)]] } : record);
    }
    return { firstId, length: list.length, bytes, records: () => list, lines: () => linesOf(list, bytes) };
  };
}

function linesOf(records: readonly LoadRecord[], bytes: number): Buffer | undefined {
  let text: Buffer | undefined;
  let at = 0;
  for (const { value, key, timestamp, headers } of records) {
    if (value === null || (key ?? headers ?? timestamp) !== undefined || value.includes(NEWLINE)) return undefined;
    (text ??= Buffer.allocUnsafe(bytes + records.length)).set(value, at);
    at += value.length;
    text[at++] = NEWLINE;
  }
  return text;
}

/** Checks and copies what a script's function returns, which may reuse its buffers. */
export function recordsOfFunction(make: (index: number) => GivenRecord): OwnRecords {
  return (id) => {
    const made = make(id);
    if (!(made instanceof Promise)) return checkedRecord(made);
    // Its rejection would end the process before the caller hears of this error.
    made.catch(() => undefined);
    throw invalid('option record must return a record, not a promise');
  };
}

/** Consecutive records of a file. */
export interface PayloadPart {
  readonly records: readonly LoadRecord[];
  /** They are all that the file has. */
  readonly isWhole: boolean;
}

/** Asks for each part while it hands out the one before. Throws the error of a part when its turn has come. */
export async function recordsOfParts(nextPart: () => Promise<PayloadPart>): Promise<OwnRecords> {
  const first = await nextPart();
  let { records } = first;
  if (first.isWhole) return (id) => records[id % records.length];
  let at = 0;
  let ahead: PayloadPart | Error | undefined;
  const askAhead = (): void => {
    ahead = undefined;
    const keep = (outcome: unknown): void => void (ahead = outcome as typeof ahead);
    nextPart().then(keep, keep);
  };
  askAhead();
  return () => {
    if (at === records.length) {
      if (ahead === undefined) return undefined;
      if (ahead instanceof Error) throw ahead;
      [records, at] = [ahead.records, 0];
      askAhead();
    }
    return records[at++];
  };
}
