/** Compares the model with the stored bytes and with what reads return. Never asks the coordinator. */
import assert from 'node:assert/strict';
import type { Random } from '../../src/base/random.ts';
import type { StreamRecord } from '../../src/index.ts';
import { DAY, MINUTE } from './history.ts';
import { maskMarker } from './masked-marker.ts';
import type { ModelRecord, ModelStream } from './model.ts';
import type { Found, StoredFile } from './stored-bytes.ts';

export const MARKER: RegExp = /<<\w+>>/g;
/** A value repeats its marker this often, so that a part of it is found too. */
const STRIDE = 512;

/** What the space bound allows on top of keys and values: page padding, and headers with their index entries. */
const FILE_BYTES = 4_096 + 160;
const CHUNK_BYTES = 320;
const RECORD_BYTES = 64;
/** The store cannot know what a few new records replace. It looks a day after their last merge at the latest. */
const REPLACED_LAG = 2 * DAY;

/** Half of it is noise and half zeros, so its compressed size is known. */
export function valueOf(marker: string, bytes: number, random: Random): Buffer {
  const value = Buffer.alloc(bytes);
  for (let at = 0; at < bytes; at += STRIDE) {
    value.set(random.bytes(Math.min(STRIDE / 2, bytes - at)), at);
    value.write(marker, at);
    if (bytes - at >= STRIDE / 2) maskMarker(marker, value.subarray(at + STRIDE / 4));
  }
  return value;
}

/** No overdue value is in any file, nor a key whose records are all overdue. Deadlines start no sooner than `from`. */
export function checkErased(found: Found, stream: ModelStream, now: number, from: number): void {
  const dueAt = new Map<string, number>();
  for (const [{ marker, key }, diedAt] of stream.deaths(now)) {
    const due = stream.dueAt(Math.max(diedAt, from));
    for (const text of [marker, key]) if (text !== undefined) dueAt.set(text, Math.max(due, dueAt.get(text) ?? 0));
  }
  for (const [text, due] of dueAt) {
    const late = Math.round((now - due) / MINUTE);
    assert.ok(due > now || !found.has(text), `erasure: ${text} is in ${found.get(text)}, ${late} minutes overdue`);
  }
}

export function checkStored(found: Found, streams: readonly ModelStream[]): void {
  for (const { marker, key, mayBeGone } of streams.flatMap(({ records }) => records)) {
    const text = marker ?? key;
    assert.ok(mayBeGone === true || text === undefined || found.has(text), `loss: ${text} is in no file`);
  }
}

/** Reads return every live record and none from outside the log, and a deleted key does not come back. */
export function checkRead(read: readonly StreamRecord[], { records }: ModelStream): void {
  const offsets = new Set(read.map(({ offset }) => offset));
  const expected = records.filter(({ offset, mayBeGone }) => mayBeGone !== true || offsets.has(offset));
  assert.deepEqual(
    read.map(({ offset, key, value }) => [offset, key?.toString(), value?.toString('latin1').match(MARKER)?.[0]]),
    expected.map(({ offset, key, marker }) => [offset, key, marker]),
  );
  for (const { key, marker } of expected) {
    const latest = records.findLast((record) => record.key === key);
    assert.ok(key === undefined || offsets.has(latest?.offset ?? -1), `read: ${marker} outlived its replacement`);
  }
}

/** Long after the last change, reads return no expired record or tombstone, with or without a deadline. */
export function checkExpired(read: readonly StreamRecord[], stream: ModelStream, now: number): void {
  const offsets = new Set(read.map(({ offset }) => offset));
  const expiries = stream.expiries(stream.records, now);
  for (const record of stream.records.filter(({ offset }) => offsets.has(offset))) {
    const hasExpired = stream.isExpiredTombstone(record, now) || (expiries.get(record) ?? Infinity) < now;
    assert.ok(!hasExpired, `expiry: ${record.marker ?? `the tombstone of ${record.key}`} is still readable`);
  }
}

/** Files of the object store hold at most twice the stored size of the records that were alive at `time`. */
export function checkSpace(files: readonly StoredFile[], streams: readonly ModelStream[], time: number): void {
  const objects = files.filter(({ path }) => path.includes('/objects/'));
  let stored = objects.reduce((sum, { bytes, chunks }) => sum + bytes - FILE_BYTES - chunks.length * CHUNK_BYTES, 0);
  let live = 0;
  for (const stream of streams) {
    // Single records expire within an eighth of `maxAge`.
    const lags = { expired: (stream.options.retention?.maxAge ?? 0) / 8, replaced: REPLACED_LAG };
    const isLive = new Map<string | undefined, boolean>();
    for (const [record, diedAt] of stream.deaths(time, lags)) {
      isLive.set(record.marker ?? record.key, diedAt > time);
      if (diedAt > time) live += storedSize(record, stream);
    }
    // Within a chunk the store knows no record sizes, so one partly dead chunk per stream is allowed.
    const mixed = objects
      .flatMap(({ chunks }) => chunks)
      .filter(({ text }) => {
        const states = new Set(text.match(MARKER)?.map((marker) => isLive.get(marker)));
        return states.has(true) && states.has(false);
      });
    stored -= Math.max(0, ...mixed.map(({ bytes }) => bytes));
  }
  assert.ok(stored <= 2 * live, `space: ${stored} bytes are stored for ${live} live ones`);
}

function storedSize({ userBytes }: ModelRecord, { options }: ModelStream): number {
  return RECORD_BYTES + (options.compression !== 'none' ? Math.ceil(userBytes * 0.53) : userBytes);
}
