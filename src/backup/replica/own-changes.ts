/** Whether a closed directory holds anything that a target's history lacks. It only reads, and in doubt says yes. */
import { type BackupPlace, readCatalogue, readHead, unlessCorrupt, unlessPruned } from '../target/catalogue.ts';
import { readHeads } from '../target/head-index.ts';
import { loadPoint } from '../target/point-format.ts';
import { readTerms } from '../target/terms.ts';
import { required } from '../../base/assert.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { capture, type Captured } from '../capture.ts';
import { Lineage } from '../lineage.ts';
import { recoverPoint } from '../point-recovery.ts';
import { blocksOf, isAt, type Position, readSentMarker, type SentMarker } from '../sent-marker.ts';
import type { StoreEnvironment } from '../../store/config/environment.ts';
import { hasLog, readIdentity } from '../../store/directory/identity.ts';
import { storePaths } from '../../store/directory/paths.ts';
import type { PointHead } from './tenure.ts';

export async function hasOwnChanges(
  { fileSystem, clock }: StoreEnvironment,
  root: string,
  place: BackupPlace,
  latest: PointHead,
): Promise<boolean> {
  const { manifest: directory, wal: walDirectory } = storePaths(root);
  const storeId = required(readIdentity(fileSystem, root), 'the directory holds a store');
  const rings = hasLog(fileSystem, root) ? undefined : new Map<number, SharedArrayBuffer>();
  const found = await capture({ manifest: { fileSystem, directory, storeId }, walDirectory, clock, rings }).catch(
    unlessCorruptWal,
  );
  if (found === undefined) return true;
  const [position, marker] = [positionOf(found), readSentMarker(fileSystem, root)];
  if (marker !== undefined && isAt(marker, position) && (await isInHistory(place, marker, latest))) return false;
  return !isAt(await lastSent(place, new Lineage(fileSystem, root, place.descriptor)), position);
}

function unlessCorruptWal(error: unknown): undefined {
  if (!isMillraceError(error, 'ERR_MILLRACE_WAL_CORRUPT') && !isMillraceError(error, 'ERR_MILLRACE_WAL_GAP'))
    throw error;
}

/** For the error of a store that holds such changes. */
export function rescueAdvice(root: string): string {
  return (
    `keep ${root}, and remove no orphans from its objects; compare its streams ("millrace ls ${root}") with the current ` +
    `store's, read the missing records ("millrace read ${root} STREAM --from OFFSET --json", with --objects if it ` +
    'has any, or open it with `readOnly: true`), and append them there'
  );
}

function positionOf({ revised, state, lanes }: Captured): Position {
  const ends = lanes.map(({ lane, recovered }) => [lane, recovered.start.blockSequence] as const);
  return { manifest: String(revised), blocks: blocksOf(state, ends) };
}

/** A marked point was confirmed, so all later ones descend from it, unless the target has begun anew. */
async function isInHistory(place: BackupPlace, marker: SentMarker, latest: PointHead): Promise<boolean> {
  if (marker.point === undefined) return true;
  const head = await readHead(place, marker.number).catch(unlessPruned);
  if (head !== undefined) return head.point === marker.point;
  return (
    marker.history !== undefined && marker.history === (await readTerms(place)).history && marker.number < latest.number
  );
}

/**
 * Without a marker, as after release 0.4.0: the position of the directory's last point, if another descends from it.
 * A point does not tell how many blocks its unflushed frames were, so this matches only where it had none.
 */
async function lastSent(place: BackupPlace, lineage: Lineage): Promise<Position | undefined> {
  const heads = await readHeads(place, await readCatalogue(place.objects), unlessCorrupt);
  const index = heads.findLastIndex(({ point }) => point !== undefined && lineage.has(point));
  const [own, next] = [heads[index], heads[index + 1]];
  if (own === undefined || next === undefined) return undefined;
  if ((await loadPoint(place.objects, next)).previous !== own.point) return undefined;
  return positionOf({ ...(await recoverPoint(place.objects, own)), lanes: [] });
}
