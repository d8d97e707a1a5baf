/**
 * Makes a shared store of a backup. The schema is marked first, and then claims the location: so a second attempt can
 * tell the segments of the first from anybody else's. The rows come last, in the transaction that removes the marker.
 */
import { isSegmentOf } from '../store/ownership/foreign-segments.ts';
import type { BackupPlace } from './target/catalogue.ts';
import { type CopyOptions, copyAll } from './target/copier.ts';
import { checksumText, type CopyJob } from './target/copy-job.ts';
import { BACKUP_PREFIX, type BackupHead, SEGMENT_PREFIX } from './target/format.ts';
import { notedOptions } from './target/options-note.ts';
import { required } from '../base/assert.ts';
import { bytesEqual } from '../base/bytes.ts';
import { agree } from '../base/facts.ts';
import { fileIdentity } from '../base/node-file-system.ts';
import { systemRandom } from '../base/random.ts';
import { sideBySide } from '../base/side-by-side.ts';
import { factsOf } from '../coordinator/manifest/image.ts';
import type { ImportingComponent, StateImport, UnfinishedStore } from '../coordinator/state-import.ts';
import type { State } from '../coordinator/state/state.ts';
import { throwIfAborted } from '../errors/aborted.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { ObjectEntry, ObjectStore, ObjectStoreComponent } from '../object/object-store.ts';
import { STORE_ID_BYTES } from '../ring/block-format.ts';
import { isCopyOf } from '../segment/copy.ts';
import { SegmentReader } from '../segment/reader.ts';
import { claimKey, claimPrefix, encodeClaim, generationOf } from '../store/ownership/claim-format.ts';
import { listClaims, putAnchor, putOnce, surveyClaims } from '../store/ownership/claim-objects.ts';
import { locationOf } from '../store/ownership/claim-rules.ts';
import { copyPoolOf, systemEnvironment } from '../store/config/environment.ts';
import type { ReadPoint } from './read-point.ts';
import { makeShared } from './shared-state.ts';

/** What a stream or a run counts in the progress: about what its row takes on the way to the database. */
const ROW_BYTES = 300;

export interface SharedRestore extends Pick<ReadPoint, 'through'> {
  /** Has every segment of `state`. */
  readonly place: BackupPlace;
  readonly head: BackupHead;
  readonly state: State;
  readonly coordinator: ImportingComponent;
  readonly objects: ObjectStoreComponent;
  readonly sameStore: boolean;
  readonly options: CopyOptions;
}

/** Returns the id of the new store. */
export async function restoreShared(restore: SharedRestore): Promise<Uint8Array> {
  const service = restore.coordinator.openImport();
  try {
    const found = await service.find();
    const isResumed = found !== undefined && bytesEqual(found.storeId, restore.head.storeId) === restore.sameStore;
    const into = await restore.objects.open();
    try {
      return await fill(restore, service, into, isResumed ? found : undefined);
    } finally {
      await into.close();
    }
  } finally {
    await service.close();
  }
}

async function fill(
  restore: SharedRestore,
  service: StateImport,
  into: ObjectStore,
  begun: UnfinishedStore | undefined,
): Promise<Uint8Array> {
  const { place, head, state, sameStore } = restore;
  const { signal, progress } = restore.options;
  const storeId = begun?.storeId ?? (sameStore ? head.storeId : systemRandom.bytes(STORE_ID_BYTES));
  const present = await findPresent(into, begun);
  const rowBytes = ROW_BYTES * (1 + state.streams.size + state.runs.count);
  const total = state.committedBytes + rowBytes;
  const tell = (leftBytes: number): void => {
    progress?.(total - leftBytes, total);
    throwIfAborted(signal);
  };
  tell(total);
  const store = { storeId, state, tracking: await makeShared(state, place.objects, head.storeId, signal) };
  await claim(into, restore.objects, await service.begin(store));
  const compaction = await notedOptions(place.objects);
  if (compaction !== '') await service.storeOptions(compaction);
  await copyObjects(restore, into, storeId, present, (done, all) => tell(all - done + rowBytes));
  await service.finish(store, (share) => tell(Math.ceil((1 - share) * rowBytes)));
  // An earlier attempt may have been of another backup. What stays is left to the search for orphans.
  const unneeded = [...present.keys()].filter((key) => state.findObject(key)?.state !== 'committed');
  await into.delete(unneeded).catch(() => []);
  progress?.(total, total);
  return storeId;
}

/** What an earlier attempt has copied, by key. Throws if the location has any other segment. */
async function findPresent(into: ObjectStore, begun: UnfinishedStore | undefined): Promise<Map<string, ObjectEntry>> {
  // A target need not have a segment yet, but its pruning would delete these.
  for await (const { key } of into.list(BACKUP_PREFIX)) throw occupied(key);
  // The id is no proof: with `sameStore`, the segments of the original and of its backups bear it too.
  const latest = begun && (await surveyClaims(into, claimPrefix(begun.storeId), undefined)).latest;
  const ownId = begun && latest && agree(latest.owner, begun.identity) ? begun.storeId : undefined;
  const present = new Map<string, ObjectEntry>();
  for await (const entry of into.list(SEGMENT_PREFIX)) {
    if (ownId === undefined) throw occupied(entry.key);
    present.set(entry.key, entry);
  }
  await sideBySide([...present.values()], async (entry) => {
    if (ownId === undefined || !(await isSegmentOf(into, ownId, entry))) throw occupied(entry.key);
  });
  return present;
}

/** A store that has objects cannot make the first claim itself, and would never delete them. */
async function claim(
  into: ObjectStore,
  { descriptor }: ObjectStoreComponent,
  { storeId, identity: owner }: UnfinishedStore,
): Promise<void> {
  const prefix = claimPrefix(storeId);
  const { claims, anchor } = await listClaims(into, prefix);
  const location = locationOf(descriptor, fileIdentity, (anchor ?? (await putAnchor(into, prefix)))?.modifiedAt ?? 0);
  const key = claimKey(prefix, generationOf(claims.at(-1)?.key) + 1, systemRandom);
  await putOnce(into, key, encodeClaim({ key, owner, location }));
  if (claims.length > 0) await into.delete(claims.map((replaced) => replaced.key));
}

/** Gives the objects of the state the checksums of their copies. */
async function copyObjects(
  { place, head: { storeId }, state, objects, options, through }: SharedRestore,
  into: ObjectStore,
  newStoreId: Uint8Array,
  present: ReadonlyMap<string, ObjectEntry>,
  progress: (doneBytes: number, totalBytes: number) => void,
): Promise<void> {
  const note = (key: string, checksum: string): void => {
    required(state.findObject(key), 'only objects of the state are copied').checksum = checksum;
  };
  const jobs: CopyJob[] = [];
  await sideBySide(factsOf(state).objects, async (object) => {
    throwIfAborted(options.signal);
    const entry = present.get(object.key);
    if (entry !== undefined) note(object.key, await checksumOfCopy(into, entry, newStoreId, { storeId, ...object }));
    else jobs.push({ type: 'copy', from: place.descriptor, to: objects.descriptor, storeId, newStoreId, ...object });
  });
  const pool = copyPoolOf(systemEnvironment);
  try {
    for (const [key, checksum] of await copyAll(jobs, through(pool), { progress })) note(key, checksum);
  } finally {
    await pool.close();
  }
}

/** Two copies of a store may have written different segments under one key. */
async function checksumOfCopy(
  into: ObjectStore,
  { key: objectKey, bytes: size }: ObjectEntry,
  newStoreId: Uint8Array,
  { storeId, checksum }: Pick<CopyJob, 'storeId' | 'checksum'>,
): Promise<string> {
  const source = { size, read: (position: number, length: number) => into.read(objectKey, position, length) };
  const { footer } = await SegmentReader.open(source, { storeId: newStoreId, objectKey });
  const original = { objectKey, storeId, checksum: BigInt(`0x${checksum}`) };
  if (!(await isCopyOf(source, footer.position, original))) throw occupied(objectKey);
  return checksumText(footer.checksum);
}

export function occupied(key: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OBJECT_EXISTS',
    `the object store already holds ${key}: restore into a location without segments or backups`,
    { details: { objectKey: key } },
  );
}
