/**
 * Takes a backup: the coordinator's state at one instant, and the objects it names. Objects never change and names are
 * never used twice, so that only those are copied which the target lacks. The head and the state are written last, as
 * one object: a backup is there whole, or not at all, and a later one takes over what a failed one has copied.
 */
import type { Clock } from '../../base/clock.ts';
import { bytesEqual } from '../../base/bytes.ts';
import type { ImageObject, StateFacts, StateImage } from '../../coordinator/manifest/image.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { checkedDelete } from '../../object/checked-delete.ts';
import { isLostUpload } from '../../object/object-errors.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { writeObject } from '../../object/write-object.ts';
import { SegmentReader } from '../../segment/reader.ts';
import {
  type BackupPlace,
  chooseBackup,
  listBackups,
  readCatalogue,
  readHead,
  readSegments,
  type TargetCatalogue,
  unlessCorrupt,
} from './catalogue.ts';
import { type CopyOptions, copyAll } from './copier.ts';
import type { CopyJob, CopyRunner } from './copy-job.ts';
import { BACKUP_HEAD_BYTES, backupKey, type BackupHead, encodeHead, SEGMENT_PREFIX, sparedKey } from './format.ts';
import { holdSegments } from './held-segments.ts';
import { repeatIfLost, UPLOADS_MAX } from './lost-uploads.ts';
import { noteOptions } from './options-note.ts';
import { type Ancestry, findOrigin, originKey, otherOrigins } from './origin.ts';
import { planRetention, type Retention } from './retention.ts';

/** What is backed up. */
export interface BackupSource {
  readonly storeId: Uint8Array;
  readonly objects: ObjectStoreDescriptor;
  readonly clock: Clock;
  /** Another process may delete objects during the backup. Default false. */
  readonly isFollower?: boolean;
  /** Where the store keeps its compaction options. */
  readonly options?: { storedOptions(): Promise<string> };
  /** The shape that a restored store's WAL is to have. */
  wal(): BackupHead['wal'];
  /** The store now, for image `number` that begins at `position`. */
  instant(number: number, position: number): Promise<Instant>;
  /**
   * Resolves with a test of whether an earlier backup holds a state from which `fresh` does not descend. `hasItsWal`:
   * the store is known to have had all that the WAL of that backup had.
   */
  compare(target: ObjectStore, fresh: NewBackup): Promise<(head: BackupHead, hasItsWal?: boolean) => Promise<boolean>>;
}

/** A backup whose segments are in the target, and which is not committed yet. */
export interface NewBackup {
  readonly head: Pick<BackupHead, 'storeId' | 'number'>;
  readonly image: StateImage;
}

/** A state that the store had. */
export interface Instant {
  /** The store's own objects that it needs. */
  readonly objects: readonly ImageObject[];
  /** Called once the target has `objects`. Writes the records of the WAL there. */
  complete(place: BackupPlace): Promise<StateImage>;
  /** Called after `complete`. */
  ancestry?(): Promise<Ancestry | undefined>;
}

/** How a backup is taken. */
export interface BackupOptions extends CopyOptions {
  /**
   * How many backups the target keeps, this one included; older ones are removed with what only they needed. Default
   * all. Spared backups, which were ahead of the store or of a copy, are neither counted nor removed.
   */
  readonly keep?: number;
  /**
   * Numbers of spared backups to remove once this one is complete. One that is gone already counts as removed; one
   * that is not spared, or that the target has never had, is `ERR_MILLRACE_INVALID_ARGUMENT`. Default none.
   */
  readonly discard?: readonly number[];
}

/** A backup that is complete. */
export interface BackupReport {
  /** Its number in the target. */
  readonly backup: number;
  /** Streams that it holds. */
  readonly streams: number;
  /** User records that it holds. */
  readonly records: number;
  /** Segments that it consists of. */
  readonly objects: number;
  /** Size of those segments. */
  readonly bytes: number;
  /** Of them, those that the target did not have yet. */
  readonly copiedObjects: number;
  /** Size of those copied. */
  readonly copiedBytes: number;
  /** Older backups that were removed. */
  readonly removedBackups: number;
  /** Of them, the numbers of those that `discard` named; absent if there are none. */
  readonly discardedBackups?: readonly number[];
  /** Numbers of the backups that were ahead of the store or of a copy, and that stay; absent if there are none. */
  readonly sparedBackups?: readonly number[];
  /** Why older backups or their segments are still there; absent if none are. The next backup tries again. */
  readonly deletionError?: MillraceError;
}

/** How often the state is read anew because objects of the one before were deleted during the copy. */
const INSTANTS_MAX = 20;

export async function takeBackup(
  source: BackupSource,
  place: BackupPlace,
  runner: Pick<CopyRunner, 'copy'>,
  options: BackupOptions = {},
): Promise<BackupReport> {
  const catalogue = await readCatalogue(place.objects);
  const { numbers, marked } = catalogue;
  const number = [...marked].reduce((most, each) => Math.max(most, each), numbers.at(-1) ?? 0) + 1;
  const latest = numbers.length === 0 ? undefined : await chooseBackup(place, numbers.at(-1));
  if (catalogue.terms.length > 0 || latest?.point !== undefined)
    throw new MillraceError('ERR_MILLRACE_FOREIGN_FILE', 'the target holds a replica: back up into a separate target');
  const unknown = options.discard?.find((each) => each >= number);
  if (unknown !== undefined) throw invalid(`the target has never had a backup ${unknown}: discard only spared ones`);
  const present = await findPresent(source, place, latest);
  const copied = { objects: 0, bytes: 0 };
  const { image, instant } = await copyInstant(source, place, runner, options, number, present, copied);
  const ofStore = new Set(instant.objects.map(({ key }) => key));
  const bytes = sumOf(image.objects);
  const { now, streams, records, objects, encoded } = image;
  const head = {
    storeId: source.storeId,
    number,
    // The coordinator's time is that of the last change: of an idle store it stands still.
    createdAt: Math.max(now, source.clock.now()),
    streams,
    records,
    objects: objects.length,
    objectBytes: bytes,
    imageBytes: encoded.length,
    hasOnlyCopies: objects.every(({ key }) => ofStore.has(key)),
    wal: source.wal(),
  };
  const ancestry = await instant.ancestry?.();
  const isAhead = aheadTest(source, place, catalogue, { head, image }, ancestry);
  const retention = await planRetention(catalogue, options, latest?.followsAll === true, isAhead);
  throwIfAborted(options.signal);
  // The signs fade as the store moves on, so they are recorded first.
  for (const spared of retention.spared) if (!marked.has(spared)) await writeNote(place, sparedKey(spared));
  if (ancestry?.origin !== undefined) {
    const key = originKey(head, ancestry.origin);
    if (!catalogue.sizes.has(key)) await writeNote(place, key);
  }
  if (source.options !== undefined) await noteOptions(place.objects, source.options);
  const parts = [encodeHead({ ...head, followsAll: retention.followsAll }), encoded];
  await repeatIfLost(() => writeObject(place.objects, backupKey(number), parts));
  const { gone, ...failure } = await removeOld(place, catalogue, number, retention, image);
  const discardedBackups = gone.filter((each) => options.discard?.includes(each));
  return {
    backup: number,
    streams,
    records,
    objects: objects.length,
    bytes,
    copiedObjects: copied.objects,
    copiedBytes: copied.bytes,
    removedBackups: gone.length,
    ...(discardedBackups.length === 0 ? {} : { discardedBackups }),
    ...failure,
    ...(retention.spared.length === 0 ? {} : { sparedBackups: retention.spared }),
  };
}

function aheadTest(
  source: BackupSource,
  place: BackupPlace,
  { sizes }: TargetCatalogue,
  fresh: NewBackup,
  ancestry: Ancestry | undefined,
): (number: number) => Promise<boolean> {
  let comparing: ReturnType<BackupSource['compare']> | undefined;
  return async (number) => {
    const compare = await (comparing ??= source.compare(place.objects, fresh));
    const isAhead = async (head: BackupHead): Promise<boolean> => {
      const origin = findOrigin(sizes.keys(), head);
      const hasItsWal = origin && ancestry?.hasPassed(origin);
      return hasItsWal === false || compare(head, hasItsWal);
    };
    return (await readHead(place, number).then(isAhead).catch(unlessCorrupt)) === true;
  };
}

async function writeNote({ objects }: BackupPlace, key: string): Promise<void> {
  await repeatIfLost(() => writeObject(objects, key, [Buffer.from('millrace\n')]));
}

/** Copies until the target has every object of one instant; returns that instant. */
async function copyInstant(
  source: BackupSource,
  place: BackupPlace,
  runner: Pick<CopyRunner, 'copy'>,
  options: BackupOptions,
  number: number,
  present: ReadonlyMap<string, Trust>,
  copied: { objects: number; bytes: number },
): Promise<{ image: StateImage; instant: Instant }> {
  const { objects: target, descriptor } = place;
  const there = new Map(present);
  const count = ({ key, bytes, checksum }: ImageObject): void => {
    there.set(key, { bytes, checksum });
    copied.objects += 1;
    copied.bytes += bytes;
  };
  for (let attempt = 1, lost = 0; ; attempt += 1) {
    const instant = await source.instant(number, BACKUP_HEAD_BYTES);
    const uncopied = instant.objects.filter(({ key }) => there.get(key)?.checksum === undefined);
    const held = await holdSegments(source.objects, source.isFollower === true ? uncopied : [], runner, target);
    try {
      const missing: CopyJob[] = [];
      for (const object of instant.objects) {
        if (await isThere(place, source.storeId, object, there)) continue;
        const { storeId, objects: from } = source;
        missing.push({ type: 'copy', from, to: descriptor, storeId, ...object });
      }
      await copyAll(missing, held, options, count);
      throwIfAborted(options.signal);
      const image = await instant.complete(place);
      throwIfAborted(options.signal);
      for (const object of image.objects) if (!there.has(object.key)) count(object);
      return { image, instant };
    } catch (error) {
      // The flush of the WAL's records reports a lost upload as an outage.
      if (isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE') && isLostUpload(error.cause) && ++lost < UPLOADS_MAX)
        continue;
      // Its grace ended: another process compacts the store, or has trimmed it. A later instant does without it.
      if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND') || attempt >= INSTANTS_MAX) throw error;
    } finally {
      await held.close();
    }
  }
}

interface Trust {
  readonly bytes: number;
  /** As the latest backup names it. Without one, a backup that was cut short may have left the object there. */
  readonly checksum: string | undefined;
}

/** What the target holds already. Throws `ERR_MILLRACE_FOREIGN_FILE` when that is of another store. */
async function findPresent(
  { storeId }: BackupSource,
  place: BackupPlace,
  head: BackupHead | undefined,
): Promise<Map<string, Trust>> {
  const target = place.objects;
  let named = new Map<string, string>();
  if (head !== undefined) {
    if (!bytesEqual(head.storeId, storeId)) throw foreignTarget(head.storeId, storeId);
    named = await readSegments(target, head);
  }
  const present = new Map<string, Trust>();
  for await (const { key, bytes } of target.list(SEGMENT_PREFIX)) present.set(key, { bytes, checksum: named.get(key) });
  return present;
}

/** Whether the target has the object. What no complete backup vouches for is held against its checksum. */
async function isThere(
  place: BackupPlace,
  storeId: Uint8Array,
  { key, bytes, checksum }: ImageObject,
  present: ReadonlyMap<string, Trust>,
): Promise<boolean> {
  const target = place.objects;
  const found = present.get(key);
  if (found === undefined) return false;
  if (found.checksum === checksum && found.bytes === bytes) return true;
  const source = { size: found.bytes, read: (position: number, length: number) => target.read(key, position, length) };
  try {
    await SegmentReader.open(source, { storeId, objectKey: key, checksum: BigInt(`0x${checksum}`) });
    return true;
  } catch (error) {
    if (!isMillraceError(error) || error.kind !== 'corrupt') throw error;
    await refuseNamesake(place, key, checksum);
    const deletion = await checkedDelete(target, [key]);
    if (deletion.error !== undefined) throw deletion.error;
    return false;
  }
}

/** A process that is resumed from a snapshot of its memory writes other records under the keys that it had reserved. */
async function refuseNamesake(place: BackupPlace, key: string, checksum: string): Promise<void> {
  for (const number of await listBackups(place.objects)) {
    const named = await readHead(place, number)
      .then((head) => readSegments(place.objects, head))
      .catch(unlessCorrupt);
    if ((named?.get(key) ?? checksum) === checksum) continue;
    throw new MillraceError(
      'ERR_MILLRACE_FOREIGN_FILE',
      `backup ${number} needs a different ${key}, which another copy of the store wrote: back up into a new target`,
      { details: { objectKey: key } },
    );
  }
}

/** Removes the backups that do not stay, then the objects that no remaining one names. Returns which went. */
async function removeOld(
  place: BackupPlace,
  { numbers, marked, sizes }: TargetCatalogue,
  fresh: number,
  { removed: old, spared }: Retention,
  latest: StateFacts,
): Promise<{ gone: readonly number[]; deletionError?: MillraceError }> {
  if (old.length === 0) return { gone: [] };
  const target = place.objects;
  // First the backups: one whose objects are gone must not be found.
  const heads = await checkedDelete(target, old.map(backupKey));
  if (heads.error !== undefined)
    return { gone: old.filter((number) => heads.gone.includes(backupKey(number))), deletionError: heads.error };
  const named = new Set(latest.objects.map(({ key }) => key));
  for (const number of numbers.filter((each) => !old.includes(each))) {
    for (const key of (await readSegments(target, await readHead(place, number))).keys()) named.add(key);
  }
  const unnamed = [...marked].filter((number) => !spared.includes(number)).map(sparedKey);
  unnamed.push(...otherOrigins(sizes.keys(), [...numbers.filter((each) => !old.includes(each)), fresh]));
  for await (const { key } of target.list(SEGMENT_PREFIX)) if (!named.has(key)) unnamed.push(key);
  const { error } = await checkedDelete(target, unnamed);
  return { gone: old, ...(error === undefined ? {} : { deletionError: error }) };
}

function sumOf(objects: readonly ImageObject[]): number {
  return objects.reduce((sum, { bytes }) => sum + bytes, 0);
}

function foreignTarget(found: Uint8Array, expected: Uint8Array): MillraceError {
  const theirs = Buffer.from(found).toString('hex');
  const ours = Buffer.from(expected).toString('hex');
  return new MillraceError(
    'ERR_MILLRACE_FOREIGN_FILE',
    `the target holds backups of store ${theirs}, not of ${ours}: use a separate target for each store`,
    { details: { expected: ours, found: theirs } },
  );
}
