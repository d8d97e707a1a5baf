/**
 * A store that keeps its objects in its directory makes no claim, so none comes along when they are moved out. Its
 * proof at the new location is that it wrote them: every file of a copy is younger than the segments that it inherits.
 */
import { join } from 'node:path';
import type { FileSystem } from '../../base/file-system.ts';
import { writtenInPlaceAt } from '../../base/node-file-system.ts';
import type { ObjectCoordinator, ObjectDescription } from '../../coordinator/coordinator.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { STORE_FILE } from '../directory/identity.ts';
import type { StorePaths } from '../directory/paths.ts';
import { isSegmentOf } from './foreign-segments.ts';

/** S3 and tar round modification times down to a second. */
const ROUNDING = 1_000;

export interface MoveParts {
  readonly fileSystem: FileSystem;
  readonly paths: StorePaths;
  readonly storeId: Uint8Array;
  readonly coordinator: ObjectCoordinator;
  /** A location that has no claim. */
  readonly objects: ObjectStore;
}

/** An object, and the time of a file of the directory that is older than its commit. */
interface Proof {
  readonly key: string;
  readonly writtenAt: number;
}

/** Whether the segments came from this very directory, and no other copy has added any. Lists them if it may be so. */
export async function hasMovedSegments(parts: MoveParts): Promise<boolean> {
  const { coordinator, objects, storeId } = parts;
  const proof = await findProof(parts);
  if (proof === undefined) return false;
  const entries = await Array.fromAsync(await Promise.resolve(objects.list('segments/')));
  // A store whose clock was ahead has dated its commits too late, so the location's clock must agree.
  if (!entries.some(({ key, modifiedAt }) => key === proof.key && proof.writtenAt <= modifiedAt + ROUNDING))
    return false;
  const classes = await coordinator.classifyKeys(entries.map(({ key }) => key));
  const unused = await unusedKeys(parts);
  for (const [index, entry] of entries.entries()) {
    if ((classes[index] === 'unknown' || unused.has(entry.key)) && (await isSegmentOf(objects, storeId, entry)))
      return false;
  }
  return true;
}

/** Keys that this directory has only reserved. A clone of a running store shares them with its original. */
async function unusedKeys({ fileSystem, paths, coordinator }: MoveParts): Promise<Set<string>> {
  const keys = new Set<string>();
  const hasFolder = isOwnFolder(fileSystem, paths);
  for (const state of ['reserved', 'deleting', 'gone'] as const) {
    for (const { key } of await coordinator.listObjects({ state, committedBefore: 0 }))
      if (!hasFolder || fileSystem.statSync(join(paths.objects, key)) === undefined) keys.add(key);
  }
  return keys;
}

async function findProof({ fileSystem, paths, coordinator }: MoveParts): Promise<Proof | undefined> {
  const identity = join(paths.root, STORE_FILE);
  // `objects/` is made before `STORE`, and stays untouched in a store whose objects have always been elsewhere.
  const changedAt = fileSystem.statSync(paths.objects)?.modifiedAt ?? Infinity;
  const hasSegments = fileSystem.statSync(join(paths.objects, 'segments')) !== undefined;
  if (!hasSegments && changedAt <= (fileSystem.statSync(identity)?.modifiedAt ?? Infinity)) return undefined;
  const committed = await coordinator.listObjects({ state: 'committed' });
  // A copy that has compacted still knows what it has inherited, because it may not delete that.
  const kept = await coordinator.listObjects({ state: 'deleting' });
  const known = [...committed, ...kept]
    .filter(({ committedAt }) => committedAt > 0)
    .sort((left, right) => left.committedAt - right.committedAt);
  const proof = known[0] && proofOf(identity, known[0]);
  // Behind a link, the original and its copy see the same files.
  if (!isOwnFolder(fileSystem, paths)) return proof;
  const newest = known.findLast(({ key }) => fileSystem.statSync(join(paths.objects, key)) !== undefined);
  if (newest === undefined) return proof;
  const path = join(paths.objects, newest.key);
  // A mirror may have got `STORE` long ago, but it gets each segment after its commit.
  if ((writtenInPlaceAt(path) ?? 0) > newest.committedAt) return undefined;
  // A directory that once was a copy has become a store of its own by writing a segment into itself.
  return proof ?? proofOf(path, newest);
}

function isOwnFolder(fileSystem: FileSystem, { objects }: StorePaths): boolean {
  return [objects, join(objects, 'segments')].every((path) => fileSystem.statSync(path)?.kind === 'directory');
}

function proofOf(path: string, { key, committedAt }: ObjectDescription): Proof | undefined {
  const writtenAt = writtenInPlaceAt(path);
  return writtenAt !== undefined && writtenAt <= committedAt ? { key, writtenAt } : undefined;
}
