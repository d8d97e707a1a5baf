/**
 * Whether a backup is ahead of a store: whether it holds a state that the store never passed through. Only what cannot
 * happen within one history counts, so a later date or a larger total does not.
 * See `docs/internals/formats/backup.md`.
 */
import { isDeepStrictEqual } from 'node:util';
import type { BackupSource, NewBackup } from './target/backup.ts';
import { visitBackup } from './target/catalogue.ts';
import { BACKUP_HEAD_BYTES, type BackupHead } from './target/format.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import type { LocalCoordinator } from '../coordinator/embedded-coordinator.ts';
import { visitImage } from '../coordinator/manifest/image.ts';
import type { RunSnapshotRow, SnapshotRow, StreamFacts } from '../coordinator/manifest/snapshot-rows.ts';
import { formatObjectKey, parseObjectKey } from '../coordinator/object-key.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { ObjectStore } from '../object/object-store.ts';
import { SegmentAccess } from '../read/segment-access.ts';
import { holdsForeignRuns } from './foreign-runs.ts';
import { Outline } from './outline.ts';

/** Streams whose last record is compared. Those with the newest records are taken, as a lost history ends in them. */
export const SAMPLES_MAX = 32;

/** The last run with records that a backup has of a stream, and the stream's epoch there. */
interface Sample {
  readonly run: FoundRun;
  readonly epoch: number;
}

interface Reading {
  readonly theirs: Outline;
  /** Number of the newest object that the store itself committed. */
  newest: number | undefined;
  samples: Sample[];
}

/** The target must have the segments of `fresh`, which stands for the store. */
export async function comparisonWith(
  coordinator: LocalCoordinator,
  target: ObjectStore,
  fresh: NewBackup,
): Promise<Awaited<ReturnType<BackupSource['compare']>>> {
  const outline = new Outline();
  await visitFresh(fresh, (row) => outline.add(row));
  await coordinator.refresh();
  const { revisedAt, now } = await coordinator.catalogueFacts();
  return async (head, hasItsWal = false) => {
    const { theirs, newest, samples } = await readAgainst(outline, target, head);
    // A backup from the future was dated by a clock that has been set back since.
    if (outline.isBehind(theirs, revisedAt < theirs.now && theirs.now <= now)) return true;
    if (!hasItsWal && newest !== undefined && (await isNeverCommitted(coordinator, outline, theirs, newest))) {
      const foreign = new Set<string>();
      for (const [number, key] of theirs.keys)
        if (await isNeverCommitted(coordinator, outline, theirs, number)) foreign.add(key);
      const holds = await holdsForeignRuns(
        new SegmentAccess(target, head.storeId, 0),
        { outline, visit: (add) => visitFresh(fresh, add) },
        { outline: theirs, visit: (add) => visitBackup(target, head, add) },
        foreign,
      ).catch(unlessOutage);
      if (holds !== true) return true;
    }
    return samples.length > 0 && hasOtherRecords(target, fresh, outline, samples);
  };
}

function visitFresh({ head: { storeId, number }, image }: NewBackup, add: (row: SnapshotRow) => void): Promise<void> {
  const read = async (into: Uint8Array, offset: number, length: number, position: number): Promise<number> => {
    const bytes = image.encoded.subarray(position - BACKUP_HEAD_BYTES, position - BACKUP_HEAD_BYTES + length);
    into.set(bytes, offset);
    return bytes.length;
  };
  const place = { storeId, number, position: BACKUP_HEAD_BYTES };
  return visitImage({ path: `backup ${number}`, read }, BACKUP_HEAD_BYTES + image.encoded.length, place, add);
}

async function readAgainst(outline: Outline, target: ObjectStore, head: BackupHead): Promise<Reading> {
  const theirs = new Outline();
  const { keys } = theirs;
  const reading: Reading = { theirs, newest: undefined, samples: [] };
  let stream: StreamFacts | undefined;
  let last: RunSnapshotRow | undefined;
  const thinOut = (): void => {
    reading.samples.sort((left, right) => right.run.lastTimestamp - left.run.lastTimestamp).splice(SAMPLES_MAX);
  };
  const endStream = (): void => {
    if (stream === undefined || last === undefined || !outline.covers(stream.streamId, last.endOffset - 1)) return;
    if (keys.get(last.objectNumber) === outline.keys.get(last.objectNumber)) return;
    if (reading.samples.push({ run: theirs.foundRun(last), epoch: stream.epoch }) === 2 * SAMPLES_MAX) thinOut();
  };
  await visitBackup(target, head, (row) => {
    theirs.add(row);
    if (row.type === 'object') {
      // Time stands still while a backup makes segments of the WAL's records.
      if (head.hasOnlyCopies || row.committedAt < theirs.now) reading.newest = row.number;
    } else if (row.type === 'stream') {
      endStream();
      [stream, last] = [row, undefined];
    } else if (row.type === 'run' && row.run.records > 0) last = row;
  });
  endStream();
  thinOut();
  return reading;
}

/** The coordinator remembers the names of deleted objects for a day. After that, this finds nothing. */
async function isNeverCommitted(
  coordinator: LocalCoordinator,
  outline: Outline,
  theirs: Outline,
  number: number,
): Promise<boolean> {
  if (number >= outline.nextObjectNumber) return true;
  const key = theirs.keys.get(number);
  if (outline.keys.has(number)) return outline.keys.get(number) !== key;
  const from = number === 1 ? {} : { after: formatObjectKey(number - 1, 0) };
  for (const state of ['reserved', 'deleting', 'gone'] as const) {
    const listed = await coordinator.listObjects({ state, ...from, limit: 2 });
    const known = listed.find((object) => parseObjectKey(object.key)?.number === number);
    if (known !== undefined) return known.key !== key || known.committedAt === 0;
  }
  return false;
}

/** Only a truncation puts another record at an offset, and that record has a later epoch. */
async function hasOtherRecords(
  target: ObjectStore,
  fresh: NewBackup,
  outline: Outline,
  samples: readonly Sample[],
): Promise<boolean> {
  const byStream = new Map(samples.map((sample) => [sample.run.streamId, sample]));
  const pairs: (readonly [Sample, FoundRun])[] = [];
  await visitFresh(fresh, (row) => {
    if (row.type !== 'run') return;
    const sample = byStream.get(row.run.streamId);
    if (sample !== undefined && row.run.firstOffset < sample.run.endOffset && sample.run.endOffset <= row.endOffset)
      pairs.push([sample, outline.foundRun(row)]);
  });
  const segments = new SegmentAccess(target, fresh.head.storeId, 0);
  for (const [{ run, epoch }, ownRun] of pairs) {
    const [theirs, ours] = await Promise.all(
      [run, ownRun].map((each) => segments.find(each, run.endOffset - 1).catch(unlessOutage)),
    );
    if (theirs !== undefined && ours !== undefined && ours.epoch <= epoch && !isDeepStrictEqual(theirs, ours))
      return true;
  }
  return false;
}

/** A segment that is corrupt, missing or archived shows nothing, and must not prevent the next backup. */
function unlessOutage(error: unknown): undefined {
  if (isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')) throw error;
  return undefined;
}
