/**
 * Decides which records of a stream key compaction keeps: of each key the latest, and every record without a key. One
 * pass over the records spills what the index has no room for; without a spill it takes as many as the index needs.
 * One more pass lets old tombstones go.
 */
import { assert } from '../../base/assert.ts';
import { HASHES_END, type KeyIndex } from './key-index.ts';
import { type KeySpill, partitionEnd } from './key-spill.ts';

/** A record with a key, as one pass sees it. Filled anew for each record. */
export interface KeyedRecord {
  /** Counts all records of the stream's runs in the job, visible or not. */
  readonly ordinal: number;
  readonly key: Uint8Array;
  readonly isTombstone: boolean;
  readonly timestamp: number;
  /** A time by which an earlier job had dropped the older records of its key; `Infinity` if none is known. */
  readonly compactedAt: number;
}

/** Visits the readable records with keys, in the order of offsets. Called once for each pass. */
export type KeyedPass = (visit: (record: KeyedRecord) => void) => Promise<void>;

export interface KeySelectionOptions {
  readonly index: KeyIndex;
  /** Empty; closed by the selection. */
  readonly spill?: KeySpill | undefined;
  /** Records of the stream's runs in the job. */
  readonly records: number;
  /** Of the keys up to this ordinal no older record is outside the job. */
  readonly completeUpTo: number;
  /** Coordinator time of the job. */
  readonly now: number;
  readonly tombstoneRetention: number;
  /** Called during a pass for each tombstone that is left for a later job. */
  readonly onTombstoneKept?: (record: KeyedRecord) => void;
  /** Likewise for each that is dropped because it has expired. */
  readonly onTombstoneExpired?: () => void;
  /** Throws to end the selection. */
  readonly checkCancelled?: () => void;
}

/** One bit for each record of a stream in a job, by its ordinal: is it in the output? */
export class KeptRecords {
  readonly #bits: Uint32Array;
  readonly #records: number;

  /** All of them are kept at first. */
  constructor(records: number) {
    this.#records = records;
    this.#bits = new Uint32Array(Math.ceil(records / 32)).fill(0xffff_ffff);
  }

  drop(ordinal: number): void {
    assert(ordinal >= 0 && ordinal < this.#records, 'a record of the stream');
    const word = ordinal >>> 5;
    this.#bits[word] = (this.#bits[word] as number) & ~(1 << (ordinal & 31));
  }

  isKept(ordinal: number): boolean {
    return (((this.#bits[ordinal >>> 5] as number) >>> (ordinal & 31)) & 1) === 1;
  }

  /** Whether all of `count` records from `ordinal` on are kept. */
  areKept(ordinal: number, count: number): boolean {
    for (let index = ordinal; index < ordinal + count; index += 1) if (!this.isKept(index)) return false;
    return true;
  }
}

export async function selectLatest(pass: KeyedPass, options: KeySelectionOptions): Promise<KeptRecords> {
  const kept = new KeptRecords(options.records);
  const { tombstones, unplaced } = await dropReplaced(pass, kept, options).finally(() => options.spill?.close());
  // Without its older records a tombstone hides nothing; those of an unplaced key are still there.
  if (!tombstones || unplaced) return kept;
  await pass((record) => {
    if (!record.isTombstone || !kept.isKept(record.ordinal)) return;
    if (hasExpired(record, options) && record.ordinal < options.completeUpTo) {
      kept.drop(record.ordinal);
      options.onTombstoneExpired?.();
    } else options.onTombstoneKept?.(record);
  });
  return kept;
}

/** A recent timestamp keeps a tombstone too, in case the clock was behind when it was compacted. */
function hasExpired(
  { compactedAt, timestamp }: KeyedRecord,
  { now, tombstoneRetention }: KeySelectionOptions,
): boolean {
  const horizon = now - tombstoneRetention;
  const isRecent = timestamp > horizon && timestamp <= now;
  return Math.min(compactedAt, now) <= horizon && !isRecent;
}

async function dropReplaced(
  pass: KeyedPass,
  kept: KeptRecords,
  { index, spill, checkCancelled }: KeySelectionOptions,
): Promise<{ readonly tombstones: boolean; readonly unplaced: boolean }> {
  let tombstones = false;
  let unplaced = false;
  const replace = (before: number | undefined, ordinal: number): void => {
    // A key for which there is no room keeps all its records: more than needed, and never wrong.
    if (before === undefined) unplaced = true;
    else if (before >= 0) kept.drop(before);
    assert(before === undefined || before < ordinal, 'records come in the order of offsets');
  };
  const putRecord = ({ key, ordinal, isTombstone }: KeyedRecord): void => {
    replace(index.put(key, ordinal), ordinal);
    tombstones ||= isTombstone;
  };
  const putSpilled = (hash: number, held: Uint8Array, keyBytes: number, ordinal: number): void => {
    replace(index.putHeld(hash, held, keyBytes, ordinal), ordinal);
  };
  index.begin(0, HASHES_END, spill);
  await pass(putRecord);
  for (let from = index.end; from < HASHES_END; from = index.end) {
    checkCancelled?.();
    index.begin(from, partitionEnd(from));
    if (spill?.replay(from, putSpilled) === true) continue;
    index.begin(from, HASHES_END);
    await pass(putRecord);
  }
  return { tombstones, unplaced };
}
