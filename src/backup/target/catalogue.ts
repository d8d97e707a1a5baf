/** The backups in a target: found, read, and held against their checksums. */
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { decodeImage, visitImage } from '../../coordinator/manifest/image.ts';
import type { WindowSource } from '../../coordinator/manifest/file-window.ts';
import type { SnapshotRow } from '../../coordinator/manifest/snapshot-rows.ts';
import { formatObjectKey } from '../../coordinator/object-key.ts';
import type { State } from '../../coordinator/state/state.ts';
import {
  BACKUP_HEAD_BYTES,
  BACKUP_PREFIX,
  backupKey,
  type BackupHead,
  decodeHead,
  parseBackupKey,
  parseSparedKey,
  termNumber,
} from './format.ts';

/** Where backups go: an object store, open here and as a descriptor for workers. */
export interface BackupPlace {
  readonly objects: ObjectStore;
  readonly descriptor: ObjectStoreDescriptor;
}

export interface Catalogue {
  /** Of the backups that are complete, ascending. One that was cut short is not among them. */
  readonly numbers: number[];
  /** The numbers that are marked as spared. A marker may have outlived its backup. */
  readonly marked: ReadonlySet<number>;
}

export interface TargetCatalogue extends Catalogue {
  /** Only the target of a replica has any. Their keys, ascending. */
  readonly terms: string[];
  /** Of all that was listed, by key. */
  readonly sizes: ReadonlyMap<string, number>;
}

export async function readCatalogue(target: ObjectStore): Promise<TargetCatalogue> {
  const sizes = new Map<string, number>();
  const terms: string[] = [];
  const numbers: number[] = [];
  const marked = new Set<number>();
  for await (const { key, bytes } of target.list(BACKUP_PREFIX)) {
    sizes.set(key, bytes);
    const [number, spared] = [parseBackupKey(key), parseSparedKey(key)];
    if (number !== undefined) numbers.push(number);
    if (spared !== undefined) marked.add(spared);
    if (termNumber(key) > 0) terms.push(key);
  }
  return { numbers: numbers.sort((left, right) => left - right), marked, terms: terms.sort(), sizes };
}

export async function listBackups(target: ObjectStore): Promise<number[]> {
  return (await readCatalogue(target)).numbers;
}

export async function readHead(
  { objects: target, descriptor }: BackupPlace,
  number: number,
  listedSize?: number,
): Promise<BackupHead> {
  const key = backupKey(number);
  const size = listedSize ?? (await target.size(key));
  if (size === undefined) throw backupNotFound(descriptor, `no backup ${number}`);
  return decodeHead(await target.read(key, 0, Math.min(BACKUP_HEAD_BYTES, size)), key, size);
}

/** The head of the backup of that number, by default of the latest. */
export async function chooseBackup(place: BackupPlace, number: number | undefined): Promise<BackupHead> {
  const chosen = number ?? (await listBackups(place.objects)).at(-1);
  if (chosen === undefined) throw backupNotFound(place.descriptor, 'no complete backup');
  return readHead(place, chosen);
}

/** The head of the last backup that was taken no later than `at`. */
export async function chooseByTime(place: BackupPlace, at: number): Promise<BackupHead> {
  const numbers = await listBackups(place.objects);
  let [found, later]: (BackupHead | undefined)[] = [];
  const corruptions = new Map<number, unknown>();
  for (let [low, high] = [0, numbers.length]; low < high;) {
    const middle = (low + high) >>> 1;
    const number = numbers[middle] as number;
    const head = await readHead(place, number)
      .catch(unlessPruned)
      .catch((error: unknown) => {
        unlessCorrupt(error);
        corruptions.set(number, error);
      });
    if (head === undefined) high -= numbers.splice(middle, 1).length;
    else if (head.createdAt <= at) [found, low] = [head, middle + 1];
    else [later, high] = [head, middle];
  }
  // A corrupt head matters only if it may be the one that was asked for.
  for (const [number, error] of corruptions)
    if (number > (found?.number ?? 0) && number < (later?.number ?? Infinity)) throw error;
  if (found !== undefined) return found;
  const what =
    later &&
    `no backup as old as ${new Date(at).toJSON() ?? at}, as its first is of ${new Date(later.createdAt).toISOString()}`;
  throw backupNotFound(place.descriptor, what ?? 'no complete backup');
}

/** A running replica removes its oldest points at any time. */
export function unlessPruned(error: unknown): undefined {
  if (!isMillraceError(error) || error.kind !== 'not-found') throw error;
  return undefined;
}

/** The state that a backup holds. */
export async function readState(target: ObjectStore, { number, storeId, imageBytes }: BackupHead): Promise<State> {
  const key = backupKey(number);
  const size = BACKUP_HEAD_BYTES + imageBytes;
  return decodeImage(asFile(target, key), size, { storeId, number, position: BACKUP_HEAD_BYTES });
}

export function visitBackup(
  target: ObjectStore,
  { number, storeId, imageBytes }: BackupHead,
  add: (row: SnapshotRow) => void,
): Promise<void> {
  const place = { storeId, number, position: BACKUP_HEAD_BYTES };
  return visitImage(asFile(target, backupKey(number)), BACKUP_HEAD_BYTES + imageBytes, place, add);
}

/** The checksums of the segments that a backup needs, by key. */
export async function readSegments(target: ObjectStore, head: BackupHead): Promise<Map<string, string>> {
  const checksums = new Map<string, string>();
  await visitBackup(target, head, (row) => {
    if (row.type === 'object' && row.state === 'committed')
      checksums.set(formatObjectKey(row.number, row.nonce), row.checksum);
  });
  return checksums;
}

/** A backup that cannot be restored has nothing to protect. */
export function unlessCorrupt(error: unknown): undefined {
  if (!isMillraceError(error, 'ERR_MILLRACE_MANIFEST_CORRUPT')) throw error;
  return undefined;
}

function asFile(target: ObjectStore, key: string): WindowSource {
  return {
    path: key,
    read: async (into, offset, length, position) => {
      const bytes = await target.read(key, position, length);
      into.set(bytes, offset);
      return bytes.length;
    },
  };
}

function backupNotFound(place: ObjectStoreDescriptor, what: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_BACKUP_NOT_FOUND',
    `${nameOf(place)} holds ${what}: "millrace backups <target>" lists the available backups`,
  );
}

/** Only what is known to be no secret: the options of other object stores may hold anything. */
export function nameOf({ options: { root, bucket, prefix, endpoint } }: ObjectStoreDescriptor): string {
  if (typeof root === 'string') return root;
  if (typeof bucket !== 'string') return 'the target';
  const url = `s3://${bucket}/${typeof prefix === 'string' ? prefix : ''}`;
  return typeof endpoint === 'string' ? `${url} at ${endpoint}` : url;
}
