/**
 * Reads the keys of a stream's parents for `selectLatest`, which decides which records stay and may need several passes
 * over them. A record's *ordinal* is its number among the records of those parents.
 */
import { viewOf } from '../../base/bytes.ts';
import { CHUNK_RAW_BYTES_TARGET } from '../../limits/limits.ts';
import { FRAME_KIND } from '../../record/frame-format.ts';
import { walkRecords } from '../../record/record-walk.ts';
import type { Mutable } from '../../record/run-columns.ts';
import { tombstoneDateOf } from '../../record/tombstone-date.ts';
import { CHUNK_TYPE } from '../../segment/chunk-format.ts';
import { chunkBody, type StoredChunk } from '../../segment/chunk-reader.ts';
import { type KeyedRecord, type KeySelectionOptions, selectLatest } from './key-selection.ts';
import type { LayoutParent, LayoutRun } from './layout.ts';
import type { ParentReader } from './parent-reader.ts';
import type { RewriteJob } from './rewrite-job.ts';
import { corruptIn, framesOf, type Selection } from './run-rewriter.ts';
import { runName } from '../common/tracking-runs.ts';

/**
 * A parent, with the ordinal of its first record and the range of its offsets that are neither trimmed nor truncated.
 */
interface VisibleParent {
  readonly run: LayoutRun;
  readonly parent: LayoutParent;
  readonly ordinal: number;
  readonly from: number;
  readonly to: number;
  /** The commit time of the parent's object if that is compacted and holds tombstones, or else `Infinity`. */
  readonly compactedAt: number;
}

/** Receives a record, the ordinal of the first record in its chunk, and the record's offset. */
type Visit = (record: KeyedRecord, chunkOrdinal: number, offset: number) => void;

export type StreamSelectionOptions = Pick<KeySelectionOptions, 'index' | 'spill' | 'now' | 'tombstoneRetention'> &
  Pick<RewriteJob, 'compactedAt'>;

export interface StreamSelection extends Selection {
  /** The output runs that still hold a tombstone, which a later job must drop. */
  readonly withTombstones: ReadonlySet<LayoutRun>;
  /** The offset of the last tombstone that is dropped because it has expired. */
  readonly lastExpired: number | undefined;
}

/** Decides which records of a stream stay. `runs` are the stream's output runs whose keys are compared, in order. */
export async function selectStream(
  reader: ParentReader,
  streamId: number,
  runs: readonly LayoutRun[],
  options: StreamSelectionOptions,
): Promise<StreamSelection> {
  const ordinals = new Map<string, number>();
  const parents: VisibleParent[] = [];
  let records = 0;
  let completeUpTo = 0;
  for (const run of runs) {
    for (const parent of run.parents) {
      ordinals.set(runName(parent), records);
      const from = Math.max(run.visibleFrom, parent.firstOffset);
      const compactedAt = options.compactedAt.get(parent.objectKey) ?? Infinity;
      if (from < parent.endOffset)
        parents.push({ run, parent, ordinal: records, from, to: parent.endOffset, compactedAt });
      records += parent.records;
    }
    if (run.keys === 'complete') completeUpTo = records;
  }
  const withTombstones = new Set<LayoutRun>();
  const datedChunks = new Map<number, number>();
  let walked: VisibleParent;
  let walkedChunk = 0;
  let walkedOffset = 0;
  let lastExpired: number | undefined;
  const pass = async (visit: (record: KeyedRecord) => void): Promise<void> => {
    const inChunk: Visit = (record, chunkOrdinal, offset) => {
      walkedOffset = offset;
      walkedChunk = chunkOrdinal;
      visit(record);
    };
    for (walked of parents) await walkParent(reader, streamId, walked, inChunk);
  };
  const onTombstoneKept = ({ compactedAt }: KeyedRecord): void => {
    withTombstones.add(walked.run);
    if (compactedAt < Infinity) datedChunks.set(walkedChunk, walked.compactedAt);
  };
  const checkCancelled = (): void => reader.checkCancelled();
  const onTombstoneExpired = (): void => void (lastExpired = walkedOffset);
  const hooks = { onTombstoneKept, onTombstoneExpired, checkCancelled };
  const kept = await selectLatest(pass, { records, completeUpTo, ...hooks, ...options });
  return { kept, withTombstones, lastExpired, datedChunks, ordinalOf: (parent) => ordinals.get(runName(parent)) ?? 0 };
}

/**
 * The buffer for decompressed chunks. All jobs on this thread can share it, because each finishes with a chunk before
 * it awaits anything.
 */
let bodyMemory: Uint8Array | undefined;

async function walkParent(reader: ParentReader, streamId: number, visible: VisibleParent, visit: Visit): Promise<void> {
  const { parent, ordinal, from, to } = visible;
  const target = (bodyMemory ??= new Uint8Array(CHUNK_RAW_BYTES_TARGET));
  let next = ordinal;
  const walk = (chunk: StoredChunk): undefined => {
    const { type, firstOffset, offsetSpan, recordCount } = chunk.header;
    if (type !== CHUNK_TYPE.records) return;
    const readable = firstOffset < to && firstOffset + offsetSpan > from;
    if (readable) walkChunk(chunk, chunkBody(chunk, target), next, visible, visit);
    next += recordCount;
  };
  await reader.forEachChunk(parent, streamId, walk, true);
}

function walkChunk(
  chunk: StoredChunk,
  body: Uint8Array,
  firstOrdinal: number,
  { from, to, compactedAt }: VisibleParent,
  visit: Visit,
): void {
  const view = viewOf(body);
  const corrupt = corruptIn(chunk);
  const keyed: Mutable<KeyedRecord> = { ordinal: 0, key: body, isTombstone: false, timestamp: 0, compactedAt };
  for (const { header, at, ordinal } of framesOf(chunk, view, firstOrdinal)) {
    if (header.kind !== FRAME_KIND.records) continue;
    const first = header.firstOffset + chunk.header.frameBase;
    keyed.compactedAt = Math.min(compactedAt, tombstoneDateOf(view, at, header));
    walkRecords(view, at, header, corrupt, ({ index, delta, keyAt, keyBytes, valueBytes, timestamp }) => {
      if (keyBytes < 0 || first + delta < from || first + delta >= to) return;
      keyed.ordinal = ordinal + index;
      keyed.key = body.subarray(keyAt, keyAt + keyBytes);
      keyed.isTombstone = valueBytes < 0;
      keyed.timestamp = timestamp;
      visit(keyed, firstOrdinal, first + delta);
    });
  }
}
