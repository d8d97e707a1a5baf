/** What a consumer stores (docs/internals/formats/consumers.md). */
import { createHash } from 'node:crypto';
import { markAsUntransferable } from 'node:worker_threads';
import { flat, textBytes } from '../../base/write-text.ts';
import type { FeedRecord, RecordHeader, StreamRecord } from '../../index.ts';
import { type ConsumerSummary, NO_HEADERS } from '../../internal.ts';

export type SourceRecord = StreamRecord & Partial<Pick<FeedRecord, 'position' | 'stream'>>;

/** The first character of a key in the state stream. */
export const KIND = { summary: 's', queue: 'q', entry: 'e' } as const;

export interface Summary extends ConsumerSummary {
  /** `paused` while it starts or stops: no record gets the blame for a crash then. */
  phase: 'running' | 'paused' | 'stopped';
  /** See `Caution`. */
  caution: number;
}

/** The values of `QueueState.due` that are no time. */
export const DUE = { now: 0, afterCrash: false } as const;

/** The waiting records of one key. All but `trees` is about the first of them. */
export interface QueueState {
  /** See `trees.ts`. */
  trees: number[];
  /** Those that have failed. */
  attempts: number;
  /** The time of the next attempt, `DUE.now`, or `DUE.afterCrash` if the last one has ended the process. */
  due: number | false;
  isRunning: boolean;
  /** Crashes in a row during which it ran. */
  crashes: number;
}

/** One waiting record. */
export interface Entry {
  /** Its offset in the consumed stream, or its position in the consumed feed. */
  readonly place: number;
  /** The offsets of its copy's pieces. Empty if its stream has a deletion deadline. */
  readonly pieces: readonly number[];
  readonly subtrees?: readonly [number, number] | undefined;
}

/** The key of the last error's text among the copies. */
export const ERROR_KEY = 'error';

export interface Copy {
  readonly streamId: number;
  readonly record: SourceRecord;
}

interface CopyHead extends Omit<SourceRecord, 'key' | 'value' | 'headers'> {
  readonly streamId: number;
  readonly names: readonly string[];
  /** Of the key, the value and the headers' values; -1 for `null`. */
  readonly lengths: readonly number[];
}

const NEWLINE = 10;

export function placeOf(record: SourceRecord): number {
  return record.position ?? record.offset;
}

/** A hash, because a key may be large, or have to be erased. A record without a key has a queue of its own. */
export function queueIdOf(record: SourceRecord): string {
  const key = record.stream ?? record.key;
  return key === null ? `#${record.offset}` : createHash('sha256').update(key).digest('base64');
}

/** As `maxRecordBytes` counts them. */
export function bytesOf({ key, value, headers }: Pick<SourceRecord, 'key' | 'value' | 'headers'>): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0);
  for (const [name, content] of headers) bytes += textBytes(name) + (content?.length ?? 0);
  return bytes;
}

/** The result shares its memory with nothing else. */
export function encodeCopy({ streamId, record }: Copy): Buffer<ArrayBuffer> {
  const { offset, timestamp, key, value, headers, epoch, stream, position } = record;
  const names = headers.map(([name]) => name);
  const parts = [key, value, ...headers.map(([, content]) => content)];
  const lengths = parts.map((part) => part?.length ?? -1);
  const head = `${JSON.stringify({ offset, timestamp, epoch, stream, position, streamId, names, lengths })}\n`;
  const bytes = Buffer.allocUnsafeSlow(parts.reduce((sum, part) => sum + (part?.length ?? 0), textBytes(head)));
  let at = bytes.write(flat(head));
  for (const part of parts) at += part?.copy(bytes, at) ?? 0;
  return bytes;
}

export function decodeCopy(bytes: Buffer<ArrayBuffer>): Copy {
  // Each attempt gets the same memory.
  markAsUntransferable(bytes.buffer);
  let at = bytes.indexOf(NEWLINE) + 1;
  const head = JSON.parse(bytes.toString('utf8', 0, at)) as CopyHead;
  const { offset, timestamp, epoch, stream, position, streamId, names, lengths } = head;
  const [key = null, value = null, ...contents] = lengths.map((length) =>
    length < 0 ? null : bytes.subarray(at, (at += length)),
  );
  const headers = names.map((name, index): RecordHeader => [name, contents[index] ?? null]);
  const record = { offset, timestamp, key, value, headers: names.length === 0 ? NO_HEADERS : headers, epoch };
  return { streamId, record: position === undefined ? record : Object.assign(record, { stream, position }) };
}
