/**
 * Makes a store of a backup. The directory says from the first file on that a restore is under way, and `STORE` is
 * written last: a restore that was cut short is no store, and is not taken for an empty directory either.
 */
import { join, resolve } from 'node:path';
import { type BackupPlace, readCatalogue } from './target/catalogue.ts';
import { copyAll } from './target/copier.ts';
import { checksumText, type CopyJob } from './target/copy-job.ts';
import { SEGMENT_PREFIX, TERM_PREFIX } from './target/format.ts';
import { notedOptions } from './target/options-note.ts';
import { readTerms } from './target/terms.ts';
import { bytesEqual } from '../base/bytes.ts';
import type { FileSystem } from '../base/file-system.ts';
import { fileIdentity, NodeFileSystem } from '../base/node-file-system.ts';
import { systemRandom } from '../base/random.ts';
import { sideBySide } from '../base/side-by-side.ts';
import { readFileAtSync, writeWholeSync } from '../base/whole-file.ts';
import { loadChecksum } from '../codec/checksum.ts';
import { factsOf, writeManifestOf } from '../coordinator/manifest/image.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { ObjectStore, ObjectStoreComponent, ObjectStoreDescriptor } from '../object/object-store.ts';
import { DIRECTORY_MODULE } from '../object/own-modules.ts';
import { STORE_ID_BYTES } from '../ring/block-format.ts';
import { SegmentReader } from '../segment/reader.ts';
import { createSlotFiles } from '../wal/slot-files.ts';
import { describe } from './backup.ts';
import { type TargetPlace, withTarget } from './backup-target.ts';
import { Lineage } from './lineage.ts';
import { type ReadPoint, readPoint } from './read-point.ts';
import { componentOf, type RestoreCopying, type RestoreReport, type RestoreRequest } from './restore-options.ts';
import { occupied, restoreShared } from './restore-shared.ts';
import { writeSentMarker } from './sent-marker.ts';
import { copyMode } from '../base/copy-mode.ts';
import { optionsFile } from '../store/directory/options-file.ts';
import { forgetSessions } from '../store/directory/sessions.ts';
import { settleWalFolder } from '../store/directory/wal-folder.ts';
import { makeFolders, openFailure, prepareDirectory } from '../store/directory/creation.ts';
import { claimKey, claimPrefix, writeOwnerFile } from '../store/ownership/claim-format.ts';
import { listClaims } from '../store/ownership/claim-objects.ts';
import { locationOf } from '../store/ownership/claim-rules.ts';
import { mayBeRefusal } from '../store/ownership/ownership.ts';
import { hasIdentity, STORE_FILE, writeIdentity } from '../store/directory/identity.ts';
import { LOCK_FILE, LOCK_GUARD, LOCK_SOCKET, lockStore } from '../store/directory/lock.ts';
import { isDirectoryPath } from '../errors/argument-checks.ts';
import { LANE } from '../wal/lanes.ts';
import { RESTORE_MARKER, STORE_NAMES, type StorePaths } from '../store/directory/paths.ts';
import type { Fence } from '../base/fence.ts';
import { fencedFileSystem } from '../base/fenced-file-system.ts';
import { LOST_AND_FOUND } from '../base/volume.ts';
import { fencedDescriptor, GuardedObjectStore } from '../store/ownership/guarded-objects.ts';
import { copyPoolOf, type StoreEnvironment, systemEnvironment } from '../store/config/environment.ts';

/** A directory with only these counts as empty. */
const IGNORED_NAMES: ReadonlySet<string> = new Set([LOCK_FILE, LOCK_SOCKET, LOCK_GUARD, LOST_AND_FOUND]);
/** What an attempt that was cut short leaves. */
const RESTORE_NAMES: ReadonlySet<string> = new Set([...STORE_NAMES, RESTORE_MARKER]);

export async function restoreChecked(
  target: TargetPlace,
  { given, home, sameStore, ...choice }: RestoreRequest,
): Promise<RestoreReport> {
  await loadChecksum();
  if (typeof home !== 'string' && isDirectoryPath(target) && hasIdentity(new NodeFileSystem(), resolve(target))) {
    const message = `${target} is a store, not a backup: run "millrace backup" first, and restore its target`;
    throw new MillraceError('ERR_MILLRACE_BACKUP_NOT_FOUND', message);
  }
  return withTarget(target, 'read', async (place) => {
    const point = await readPoint(place, choice);
    const { head } = point;
    const newStoreId = sameStore ? head.storeId : systemRandom.bytes(STORE_ID_BYTES);
    const isChosen = sameStore && head.point !== undefined && (choice.at ?? choice.backup) !== undefined;
    const isRewound = isChosen && (await readCatalogue(place.objects)).numbers.at(-1) !== head.number;
    const storeId =
      typeof home !== 'string'
        ? await restoreShared({
            ...point,
            ...home,
            objects: madeWith(home.objects, modeOf(place)),
            place: { ...place, objects: point.objects },
            sameStore,
            options: given,
          })
        : await restoreInto(home, modeOf(place), newStoreId, sameStore, (into) =>
            fill({ ...into, ...point, place, isRewound, options: given, environment: systemEnvironment }),
          );
    return { ...describe(head), newStoreId: Buffer.from(storeId).toString('hex') };
  });
}

/**
 * Restores the point that `read` returns under the directory's lock, to replace its store. `isOutdated`: the directory
 * holds an earlier state, which stays whole until all segments of the point are there.
 */
export async function restoreSuccessor(
  place: BackupPlace,
  storeId: Uint8Array,
  { environment, ...options }: RestoreCopying & { readonly dir: string } & Pick<Restoration, 'environment'>,
  isOutdated: boolean,
  read: () => Promise<ReadPoint>,
): Promise<void> {
  await whileLocked(options.dir, modeOf(place), async (locked) => {
    const { fileSystem, paths } = locked;
    if (!isOutdated) findMarker(fileSystem, paths);
    const inherits = options.objects !== undefined || fileSystem.statSync(paths.objects)?.kind === 'other';
    // A supervisor may kill each start that takes long, so an attempt keeps the segments of the one before.
    const restoration = { ...locked, ...(await read()), storeId, place, options, environment, resumed: true, inherits };
    if (isOutdated) {
      await copyObjects({ ...restoration, inherits: true });
      settleWalFolder(fileSystem, paths);
    }
    writeMarker(fileSystem, paths, storeId);
    fileSystem.removeSync(join(paths.root, STORE_FILE));
    fileSystem.syncDirectorySync(paths.root);
    await fill(restoration);
  });
}

function directoryOf({ module, options }: ObjectStoreDescriptor): string | undefined {
  return module === DIRECTORY_MODULE ? String(options['root']) : undefined;
}

/** For the directories that a restore creates. A backup's directory is as private as its store was. */
function modeOf({ descriptor }: BackupPlace): number {
  return copyMode(directoryOf(descriptor));
}

/** If the objects go to a directory that is missing, it gets `mode`. */
function madeWith(objects: ObjectStoreComponent, mode: number, store?: string): ObjectStoreComponent {
  const [fileSystem, root] = [new NodeFileSystem(), directoryOf(objects.descriptor)];
  const open = (): Promise<ObjectStore> => {
    if (root !== undefined && fileSystem.statSync(root) === undefined) fileSystem.makeDirectorySync(root, store, mode);
    return objects.open();
  };
  return { descriptor: objects.descriptor, open };
}

/** The directory that a store is restored into. */
interface Place {
  readonly fileSystem: FileSystem;
  readonly fence: Fence;
  readonly paths: StorePaths;
  /** Of the new store. */
  readonly storeId: Uint8Array;
  /** An earlier attempt may have put objects of this very id into the object store. */
  readonly resumed: boolean;
}

/**
 * Holds the directory's lock and its marker around `work`. The marker carries the id of the store to be, so that a
 * second attempt knows which objects the first one has made. Returns that id.
 */
function restoreInto(
  dir: string,
  mode: number,
  newStoreId: Uint8Array,
  sameStore: boolean,
  work: (place: Place) => Promise<void>,
): Promise<Uint8Array> {
  return whileLocked(dir, mode, async (locked) => {
    const begun = findMarker(locked.fileSystem, locked.paths);
    const resumed = begun !== undefined && !sameStore;
    const storeId = resumed ? begun : newStoreId;
    if (!resumed) writeMarker(locked.fileSystem, locked.paths, storeId);
    await work({ ...locked, storeId, resumed });
    return storeId;
  });
}

/** Removes the directory's marker if `work` succeeds. */
async function whileLocked<T>(
  dir: string,
  mode: number,
  work: (place: Pick<Place, 'fileSystem' | 'fence' | 'paths'>) => Promise<T>,
): Promise<T> {
  const unfenced = new NodeFileSystem();
  const { paths } = prepareDirectory(unfenced, dir, mode);
  try {
    const lock = await lockStore(paths.root);
    try {
      const { fence } = lock;
      const fileSystem = fencedFileSystem(unfenced, fence);
      const result = await work({ fileSystem, fence, paths });
      fileSystem.removeSync(markerPath(paths));
      fileSystem.syncDirectorySync(paths.root);
      return result;
    } finally {
      await lock.release();
    }
  } catch (error) {
    throw openFailure(paths.root, error);
  }
}

interface Restoration extends Place, ReadPoint {
  readonly environment: StoreEnvironment;
  readonly place: BackupPlace;
  /** The location of the objects is that of the store that was lost, and may have outlived it. */
  readonly inherits?: boolean;
  readonly isRewound?: boolean;
  readonly options: RestoreCopying;
}

async function fill(restoration: Restoration): Promise<void> {
  const { fileSystem, paths, head, state, storeId } = restoration;
  forgetSessions(restoration);
  makeFolders(fileSystem, paths);
  fileSystem.syncDirectorySync(paths.root);
  const checksums = await copyObjects(restoration);
  const revised = await writeManifestOf(state, { fileSystem, directory: paths.manifest, storeId }, checksums);
  const compaction = await notedOptions(restoration.place.objects);
  if (compaction !== '') await optionsFile(fileSystem, paths).storeOptions(compaction);
  if (head.wal === undefined) fileSystem.removeDirectorySync(paths.wal);
  else await createSlotFiles({ fileSystem, directory: paths.wal, storeId, lane: LANE }, head.wal);
  if (head.point !== undefined && bytesEqual(storeId, head.storeId)) {
    const { number, point } = head;
    const { history } = await readTerms(restoration.place);
    await new Lineage(fileSystem, paths.root, restoration.place.descriptor).begin(point);
    const position = { manifest: String(revised), blocks: 0 };
    await writeSentMarker(fileSystem, paths.root, {
      ...position,
      history,
      number,
      point,
      ...(restoration.isRewound && { isRewound: true }),
    });
  }
  writeIdentity(fileSystem, paths.root, storeId, { wal: head.wal !== undefined });
  if (restoration.options.objects === undefined) return;
  const owner = fileIdentity(join(paths.root, STORE_FILE));
  const location = locationOf(destinationOf(restoration).descriptor, fileIdentity, 0);
  await writeOwnerFile(fileSystem, paths.root, {
    key: claimKey(claimPrefix(storeId), 1, systemRandom),
    owner,
    location,
  });
}

function destinationOf({ options, paths }: Restoration): ObjectStoreComponent {
  return componentOf(options.objects ?? paths.objects, paths.root);
}

/** Returns the checksums of the new objects by key. */
async function copyObjects(restoration: Restoration): Promise<ReadonlyMap<string, string>> {
  const { place, head, state, storeId: newStoreId, options } = restoration;
  const component = destinationOf(restoration);
  const into = new GuardedObjectStore(await madeWith(component, modeOf(place), restoration.paths.root).open(), {
    fence: restoration.fence,
  });
  const pool = copyPoolOf(restoration.environment);
  try {
    await refuseReplica(into);
    const present = await (restoration.inherits === true ? inheritedObjects : presentObjects)(into, restoration);
    // A location without segments may still have a claim of the store that this one replaces.
    // One that cannot be listed is left to a takeover, as is one whose owner may still be running.
    const { claims } = await listClaims(into, claimPrefix(newStoreId)).catch(() => ({ claims: [] }));
    if (claims.length > 0 && restoration.inherits !== true) await into.delete(claims.map(({ key }) => key));
    const { storeId } = head;
    const [from, to] = [place.descriptor, fencedDescriptor(component.descriptor, restoration.fence)];
    const jobs = factsOf(state)
      .objects.filter(({ key }) => !present.has(key))
      .map((object): CopyJob => ({ type: 'copy', from, to, storeId, newStoreId, ...object }));
    return new Map([...present, ...(await copyAll(jobs, restoration.through(pool), options))]);
  } finally {
    await pool.close();
    await into.close();
  }
}

/**
 * What an earlier attempt has copied. Objects that bear the id of the store to be are its own; others in a place that
 * was chosen for them are somebody's, and nothing is touched.
 */
async function presentObjects(
  into: ObjectStore,
  { storeId, resumed, options, state }: Restoration,
): Promise<Map<string, string>> {
  const present = new Map<string, string>();
  const stale: string[] = [];
  for await (const { key, bytes: size } of into.list(SEGMENT_PREFIX)) {
    const source = { size, read: (position: number, length: number) => into.read(key, position, length) };
    try {
      if (!resumed) throw occupied(key);
      const { footer } = await SegmentReader.open(source, { storeId, objectKey: key });
      // Each attempt makes other segments of a point's WAL. Elsewhere they are left to the search for orphans.
      if (state.findObject(key) === undefined && options.objects === undefined) stale.push(key);
      else present.set(key, checksumText(footer.checksum));
    } catch {
      if (options.objects !== undefined) throw occupied(key);
      stale.push(key);
    }
  }
  await into.delete(stale);
  return present;
}

/** Its target need not have a segment yet, but its pruning would delete these. */
async function refuseReplica(into: ObjectStore): Promise<void> {
  let term: string | undefined;
  try {
    for await (const { key } of into.list(TERM_PREFIX)) term = key;
  } catch (error) {
    // A location that lists only segments holds no replica.
    if (!mayBeRefusal(error)) throw error;
  }
  if (term !== undefined) throw occupied(term);
}

/** Those that the state names. Others stay, as orphans: they may hold records that the replica never got. */
async function inheritedObjects(into: ObjectStore, { storeId, state }: Restoration): Promise<Map<string, string>> {
  const present = new Map<string, string>();
  await sideBySide(factsOf(state).objects, async ({ key, checksum }) => {
    const size = await into.size(key);
    if (size === undefined) return;
    const source = { size, read: (position: number, length: number) => into.read(key, position, length) };
    await SegmentReader.open(source, { storeId, objectKey: key, checksum: BigInt(`0x${checksum}`) });
    present.set(key, checksum);
  });
  return present;
}

function markerPath({ root }: StorePaths): string {
  return join(root, RESTORE_MARKER);
}

/**
 * The id in the marker of an earlier attempt; `undefined` in an empty directory. Throws for one that holds a store, or
 * anything else that a restore does not make.
 */
function findMarker(fileSystem: FileSystem, paths: StorePaths): Uint8Array | undefined {
  const names = fileSystem.listSync(paths.root);
  const begun = names.includes(RESTORE_MARKER) && !names.includes(STORE_FILE);
  const stranger = names.find((name) => !IGNORED_NAMES.has(name) && !(begun && RESTORE_NAMES.has(name)));
  if (stranger !== undefined) {
    throw new MillraceError(
      'ERR_MILLRACE_DIRECTORY_UNUSABLE',
      `${paths.root} is not empty (it contains ${stranger}): restore into an empty directory`,
      { details: { directory: paths.root } },
    );
  }
  if (!begun) return undefined;
  const storeId = new Uint8Array(STORE_ID_BYTES);
  return readFileAtSync(fileSystem, markerPath(paths), storeId) === STORE_ID_BYTES ? storeId : undefined;
}

function writeMarker(fileSystem: FileSystem, paths: StorePaths, storeId: Uint8Array): void {
  const path = markerPath(paths);
  fileSystem.removeSync(path);
  const file = fileSystem.openSync(path, { access: 'create' });
  try {
    writeWholeSync(file, storeId, 0);
    file.syncSync();
  } finally {
    file.closeSync();
  }
  fileSystem.syncDirectorySync(paths.root);
}
