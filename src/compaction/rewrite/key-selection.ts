/**
 * Decides which records of a stream key compaction keeps: the latest of each key, and every record without a key.
 *
 * One pass over the records puts their keys into an *index*, a hash table of fixed size. When it fills up, it keeps
 * only the keys in a narrower range of hashes. The others go to a temporary file, the *spill*, and are read back from
 * there. Without a spill, the records are read again for each range of hashes that fits the index. A last pass drops
 * each expired tombstone whose key is sure to have no older record left.
 *
 * A key is *unplaced* if the index is full of keys with the very same hash, so that no narrower range can help.
 */
import { assert } from '../../base/assert.ts';
import { HASHES_END, type KeyIndex } from './key-index.ts';
import { type KeySpill, partitionEnd } from './key-spill.ts';

/** A record with a key. A pass reuses the same object for all records. */
export interface KeyedRecord {
  /**
   * The record's number among all records of the stream's runs whose keys are compared, including trimmed and truncated
   * ones.
   */
  readonly ordinal: number;
  readonly key: Uint8Array;
  readonly isTombstone: boolean;
  readonly timestamp: number;
  /**
   * For a tombstone, the commit time of the earlier key compaction that first kept it in a compacted object, or
   * `Infinity` if there was none. It expires `tombstoneRetention` after that.
   */
  readonly compactedAt: number;
}

/** Makes one pass: visits the readable records that have keys, in the order of offsets. */
export type KeyedPass = (visit: (record: KeyedRecord) => void) => Promise<void>;

export interface KeySelectionOptions {
  readonly index: KeyIndex;
  /** The spill must be empty, and `selectLatest` closes it. */
  readonly spill?: KeySpill | undefined;
  /** The number of records in the stream's runs whose keys are compared. */
  readonly records: number;
  /** For the records below this ordinal, no older record of their key exists outside the job. */
  readonly completeUpTo: number;
  /** The coordinator's time when the job began. */
  readonly now: number;
  readonly tombstoneRetention: number;
  /** Called during a pass for each tombstone that is left for a later job. It is not called if any key is unplaced. */
  readonly onTombstoneKept?: (record: KeyedRecord) => void;
  /** Called during a pass for each tombstone that is dropped because it has expired. */
  readonly onTombstoneExpired?: () => void;
  /** Throws if the job has been cancelled, which ends the selection. */
  readonly checkCancelled?: () => void;
}

/** Has one bit for each record of a stream in a job, by its ordinal, which says whether the record is kept. */
export class KeptRecords {
  readonly #bits: Uint32Array;
  readonly #records: number;

  /** All records are kept at first. */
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
  // A tombstone may go only once the older records of its key are gone. If any key was unplaced, its older records
  // remain, so all tombstones are kept.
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

/**
 * Whether `tombstoneRetention` has passed since the tombstone's `compactedAt`, which counts as `now` if it is later. A
 * tombstone whose own timestamp lies within the last `tombstoneRetention` has not expired, in case the clock was behind
 * at `compactedAt`.
 */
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
    // An unplaced key keeps all its records, which wastes space but loses nothing.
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
