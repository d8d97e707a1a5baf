/** Backups of a store: taken, listed, and checked. */
import { isDeepStrictEqual } from 'node:util';
import { takeBackup, type BackupOptions, type BackupReport, type BackupSource, type Instant } from './target/backup.ts';
import { readCatalogue } from './target/catalogue.ts';
import type { CopyOptions } from './target/copier.ts';
import type { BackupHead } from './target/format.ts';
import { readHeads } from './target/head-index.ts';
import { notedOptions } from './target/options-note.ts';
import type { Ancestry } from './target/origin.ts';
import { describeSpared } from './target/retention.ts';
import type { FileSystem } from '../base/file-system.ts';
import { loadChecksum } from '../codec/checksum.ts';
import type { LocalCoordinator } from '../coordinator/embedded-coordinator.ts';
import { factsOf } from '../coordinator/manifest/image.ts';
import { checkSpareHeap } from '../coordinator/state/stream-limit.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { oldSpaceBytes } from '../limits/heap.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { SLOT_BYTES_DEFAULT, SLOTS_DEFAULT } from '../limits/limits.ts';
import type { ObjectStoreDescriptor } from '../object/object-store.ts';
import type { RingGeometry } from '../ring/geometry.ts';
import { existingGeometry } from '../wal/slot-files.ts';
import { type BackupTarget, descriptorOf, withTarget } from './backup-target.ts';
import { comparisonWith } from './descent.ts';
import { capturedInstant, flushedInstant, type ImageTarget } from './instants.ts';
import { readPoint } from './read-point.ts';
import { optionsFile } from '../store/directory/options-file.ts';
import type { StorePaths } from '../store/directory/paths.ts';
import { blocksOf, readSessions, type Sessions } from '../store/directory/sessions.ts';
import { LANE } from '../wal/lanes.ts';
import { unlessAborted } from '../errors/aborted.ts';
import { checkProgress, invalid, optional } from '../errors/argument-checks.ts';
import { warn } from '../errors/warnings.ts';
import { copyPoolOf, type StoreEnvironment } from '../store/config/environment.ts';
import { verifyObjects, type VerifyReport } from '../store/maintenance/verify.ts';

/** A backup that is complete. */
export interface BackupDescription {
  /** Its number in the target: they count from 1, and later ones are larger. */
  readonly backup: number;
  /** Milliseconds since the epoch. */
  readonly createdAt: number;
  /** Of which store: 32 hexadecimal digits. */
  readonly storeId: string;
  /** Streams that it holds. */
  readonly streams: number;
  /** User records that a restore of it can read. An upper bound if a key-compacted stream was trimmed or truncated. */
  readonly records: number;
  /** Segments that it consists of. Backups of one target share what they have in common. */
  readonly objects: number;
  /** Size of those segments. */
  readonly bytes: number;
  /** Whether the store has a WAL. */
  readonly wal: boolean;
  /** In the result of `backups()`: it was ahead of the store or of a copy, so `keep` does not remove it. */
  readonly spared?: true;
}

/** What backups are taken of, in a store whose metadata lie in its directory. */
export interface BackupSubject {
  readonly environment: StoreEnvironment;
  readonly coordinator: LocalCoordinator;
  readonly objects: ObjectStoreDescriptor;
  readonly paths: StorePaths;
  /** Absent without a WAL. */
  readonly log: LogPlace | undefined;
  /** Opens the store again, read-only, for a backup that `close()` has overtaken. */
  readonly reopen?: () => Promise<{
    backup(target: BackupTarget, options: BackupOptions): Promise<BackupReport>;
    close(): Promise<void>;
  }>;
}

/** A store whose writer, if it is this process, has just flushed. */
export interface FlushedSubject extends BackupSubject {
  readonly isFollower: boolean;
  /** From before the flush. */
  readonly facts: Awaited<ReturnType<LocalCoordinator['catalogueFacts']>>;
  /** By lane, where this process is the writer. */
  readonly rings: ReadonlyMap<number, SharedArrayBuffer> | undefined;
}

function sourceOf(subject: FlushedSubject): BackupSource {
  const { environment, coordinator, objects, paths, log, isFollower, facts, rings } = subject;
  const [{ storeId }, { clock }, { edits, catalogueBytes }] = [coordinator, environment, facts];
  /** With one lane, flushes alone take the manifest from one state that the store had to the next. */
  const isOnlyFlushed = async (): Promise<boolean> =>
    rings?.size === 1 && (await coordinator.catalogueFacts()).edits === edits;
  const ancestry = async (flusher: LocalCoordinator, isCaptured: boolean): Promise<Ancestry | undefined> => {
    const blocks = blocksOf(await flusher.flushedSlots());
    const sessions = log && readSessions({ ...log, paths });
    return sessions && ancestryOf(sessions, blocks, isCaptured);
  };
  const flushed = async (into: ImageTarget): Promise<Instant> => {
    await coordinator.refresh();
    const image = await coordinator.image(...into);
    const known = await ancestry(coordinator, false);
    return { ...flushedInstant(image), ancestry: () => Promise.resolve(known) };
  };
  const instant = async (...into: ImageTarget): Promise<Instant> => {
    if (log === undefined) return flushed(into);
    const simple = (await isOnlyFlushed()) ? await flushed(into) : undefined;
    if (simple !== undefined && (await isOnlyFlushed())) return simple;
    const { fileSystem, directory: walDirectory } = log;
    const manifest = {
      fileSystem,
      directory: paths.manifest,
      storeId,
      heapBytes: oldSpaceBytes() - catalogueBytes,
      whileLoading: () => checkSpareHeap(oldSpaceBytes()),
    };
    try {
      return await capturedInstant(environment, { manifest, walDirectory, clock, rings }, into, ancestry);
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_TOO_MANY_STREAMS')) throw error;
      const message =
        'the heap has no room for the copy of the streams that a backup needs: raise --max-old-space-size';
      throw new MillraceError(error.code, message, { cause: error });
    }
  };
  const compare: BackupSource['compare'] = (target, fresh) => comparisonWith(coordinator, target, fresh);
  const options = optionsFile(environment.fileSystem, paths);
  return { storeId, objects, clock, isFollower, options, wal: () => log && shapeOf(log), instant, compare };
}

interface LogPlace {
  readonly fileSystem: FileSystem;
  readonly directory: string;
}

/** A log has no files while its folder is being replaced. */
function shapeOf({ fileSystem, directory }: LogPlace): RingGeometry {
  const isThere = fileSystem.statSync(directory)?.kind === 'directory';
  const existing = isThere ? existingGeometry(fileSystem, directory, LANE) : undefined;
  return existing ?? { slots: SLOTS_DEFAULT, slotBytes: SLOT_BYTES_DEFAULT };
}

const OPTION_NAMES = new Set(['keep', 'discard', 'signal', 'progress']);

/** `subject`: absent where a service keeps the metadata. */
export async function backUp(
  subject: FlushedSubject | undefined,
  target: BackupTarget,
  options: BackupOptions,
): Promise<BackupReport> {
  checkOptionNames(options, OPTION_NAMES, 'backup');
  optional('keep', options.keep, 1, Number.MAX_SAFE_INTEGER);
  const { discard = [] } = options;
  if (!Array.isArray(discard) || !discard.every((number) => Number.isSafeInteger(number) && number > 0))
    throw invalid('option discard must be an array of backup numbers');
  checkProgress(options);
  if (subject === undefined) throw unsupported();
  refuseSamePlace(subject.objects, descriptorOf(target));
  return withTarget(target, { writtenBy: subject.paths.root }, async (place) => {
    const pool = copyPoolOf(subject.environment);
    try {
      const report = await takeBackup(sourceOf(subject), place, pool, options);
      if (report.sparedBackups !== undefined) warnOfSpared(report.sparedBackups);
      return report;
    } finally {
      await pool.close();
    }
  });
}

function warnOfSpared(numbers: readonly number[]): void {
  warn(
    'MILLRACE_BACKUPS_SPARED',
    `${describeSpared(numbers)}. Restore what you need of them by number, then remove them with option discard`,
  );
}

export async function backups(target: BackupTarget): Promise<BackupDescription[]> {
  await loadChecksum();
  return withTarget(target, 'read', async (place) => {
    const catalogue = await readCatalogue(place.objects);
    const { marked, terms } = catalogue;
    // The numbers of a replica have gaps, so only this list tells which point to restore instead.
    const unlessCorruptPoint = (error: unknown): undefined => {
      if (terms.length === 0 || !isMillraceError(error, 'ERR_MILLRACE_MANIFEST_CORRUPT')) throw error;
      warn(error.code, error.message);
    };
    const heads = await readHeads(place, catalogue, unlessCorruptPoint);
    return heads.map((head) => ({ ...describe(head), ...(marked.has(head.number) ? { spared: true } : {}) }));
  });
}

/** Their numbers. It reads no backup, of which a replica has thousands. */
export async function sparedBackups(target: BackupTarget): Promise<number[]> {
  const { numbers, marked } = await withTarget(target, 'read', (place) => readCatalogue(place.objects));
  return numbers.filter((number) => marked.has(number));
}

export async function verifyChecked(
  target: BackupTarget,
  backup: number | undefined,
  options: CopyOptions,
): Promise<VerifyReport> {
  await loadChecksum();
  return unlessAborted(options.signal, () =>
    withTarget(target, 'read', async (place) => {
      const { head, state, objects: segments } = await readPoint(place, { backup });
      // For its warning: a corrupt note costs no record.
      await notedOptions(place.objects);
      const { objects } = factsOf(state);
      return verifyObjects(segments, head.storeId, objects, {
        signal: options.signal,
        progress: options.progress,
        hiddenIds: state.hidden,
      });
    }),
  );
}

export function describe({ number, createdAt, storeId, streams, records, objects, objectBytes, wal }: BackupHead): {
  readonly [Key in keyof BackupDescription]: BackupDescription[Key];
} {
  return {
    backup: number,
    createdAt,
    storeId: Buffer.from(storeId).toString('hex'),
    streams,
    records,
    objects,
    bytes: objectBytes,
    wal: wal !== undefined,
  };
}

/** Backups that are removed take segments with them. */
export function refuseSamePlace(source: ObjectStoreDescriptor, target: ObjectStoreDescriptor): void {
  if (!isDeepStrictEqual(placeOf(source), placeOf(target))) return;
  throw invalid("the target holds the store's own objects: back up into another directory, bucket or prefix");
}

/** How one gets there makes no other place of it. */
function placeOf({ module, options }: ObjectStoreDescriptor): unknown {
  const { root, endpoint, bucket, prefix } = options;
  return bucket === undefined && root === undefined
    ? { module, options }
    : { module, root, endpoint, bucket, prefix: prefix ?? '' };
}

function unsupported(): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_UNSUPPORTED',
    'the metadata of this store is in a database: back up the database, then the objects; ' +
      'see docs/guides/shared-store.md#backing-up-a-shared-store',
  );
}

/**
 * Proves from the sessions of a directory that it has, or has lost, the WAL of an earlier backup. `blocks`: in the new
 * backup. `isCaptured`: it has flushed some of them itself.
 */
function ancestryOf({ history, sessions }: Sessions, blocks: number, isCaptured: boolean): Ancestry {
  const writerOf = (count: number): Sessions['sessions'][number] | undefined =>
    sessions.findLast(({ start }) => start < count);
  const { id: session, isRecovered = false } = writerOf(blocks) ?? {};
  return {
    origin: session !== undefined && (isRecovered || isCaptured) ? { history, session, blocks } : undefined,
    hasPassed: (origin) => {
      const id = origin.history === history ? writerOf(origin.blocks)?.id : undefined;
      if (id !== origin.session) return id === undefined ? undefined : false;
      return origin.blocks <= blocks ? true : undefined;
    },
  };
}
