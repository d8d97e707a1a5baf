/**
 * Copies of the heads of a replica's points, many in one object, so that listing the points takes few requests. They
 * are only a shortcut: a point that has no valid copy is read itself. See `docs/internals/formats/replica.md`.
 */
import { attempt } from '../../base/any-error.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { writeObject } from '../../object/write-object.ts';
import { type BackupPlace, readHead, type TargetCatalogue, unlessCorrupt, unlessPruned } from './catalogue.ts';
import { BACKUP_HEAD_BYTES, backupKey, type BackupHead, decodeHead, encodeHead } from './format.ts';

/** The numbers that one index covers. */
export const INDEXED_POINTS = 128;

/** Of the index that covers a point. Keys ascend with the numbers. */
export function indexKey(number: number): string {
  return backupKey(number - (number % INDEXED_POINTS)).replace(/backup$/, 'heads');
}

export function isIndexKey(key: string): boolean {
  return key.endsWith('.heads');
}

/** `numbers` share an index. Those that are not `known` are read. */
export async function writeIndex(
  place: BackupPlace,
  numbers: readonly number[],
  known: ReadonlyMap<number, BackupHead>,
): Promise<void> {
  const index = new Uint8Array(INDEXED_POINTS * BACKUP_HEAD_BYTES);
  await sideBySide(numbers, async (number) => {
    const head = known.get(number) ?? (await readHead(place, number).catch(unlessPruned).catch(unlessCorrupt));
    if (head !== undefined) index.set(encodeHead(head), positionOf(number));
  });
  await writeObject(place.objects, indexKey(numbers[0] ?? 0), [index]);
}

/** Of all listed backups that are still there, ascending. `failed` hears of the others, and may throw. */
export async function readHeads(
  place: BackupPlace,
  { numbers, sizes }: TargetCatalogue,
  failed: (error: unknown) => undefined,
): Promise<BackupHead[]> {
  const indexes = new Map<string, Uint8Array | undefined>();
  await sideBySide([...new Set(numbers.map(indexKey))], async (key) => {
    const bytes = sizes.get(key) ?? 0;
    if (bytes > 0) indexes.set(key, await place.objects.read(key, 0, bytes).catch(unlessPruned));
  });
  const heads: BackupHead[] = [];
  await sideBySide(numbers, async (number) => {
    const size = sizes.get(backupKey(number)) ?? 0;
    const copy = copyIn(indexes.get(indexKey(number)), number, size);
    const head = copy ?? (await readHead(place, number, size).catch(unlessPruned).catch(failed));
    if (head !== undefined) heads.push(head);
  });
  return heads.sort((left, right) => left.number - right.number);
}

function copyIn(index: Uint8Array | undefined, number: number, size: number): BackupHead | undefined {
  const at = positionOf(number);
  return index && attempt(() => decodeHead(index.subarray(at, at + BACKUP_HEAD_BYTES), backupKey(number), size));
}

function positionOf(number: number): number {
  return (number % INDEXED_POINTS) * BACKUP_HEAD_BYTES;
}
