/** Brings a directory up to the latest point before it is opened. It takes nothing over. */
import { resolve } from 'node:path';
import { type BackupPlace, nameOf } from '../target/catalogue.ts';
import type { BackupHead } from '../target/format.ts';
import { readTerms } from '../target/terms.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { bytesEqual } from '../../base/bytes.ts';
import { agree } from '../../base/facts.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { Lineage } from '../lineage.ts';
import { readPoint } from '../read-point.ts';
import { restoreSuccessor } from '../restore.ts';
import { markBehind, readSentMarker } from '../sent-marker.ts';
import type { StoreEnvironment } from '../../store/config/environment.ts';
import type { Settings } from '../../store/config/options.ts';
import type { ReplicaSettings } from '../../store/config/replica-options.ts';
import { hasIdentity, readIdentity } from '../../store/directory/identity.ts';
import { lostBlocks } from './lost-blocks.ts';
import { hasOwnChanges, rescueAdvice } from './own-changes.ts';
import { Predecessor } from './predecessor.ts';
import { isVacant, lookAgain, type Origin, type Sight, sightOf } from './sight.ts';
import { identityOf } from './source.ts';
import { isWithin, type Target } from './target.ts';
import { ofOtherStore, type PointHead, type Tenure } from './tenure.ts';

/** How long an existing store waits for the target's first answer, and then for a listing of its points. */
const ANSWER_PATIENCE = 3_000;
const LISTING_PATIENCE = 60_000;

export interface Revival {
  readonly environment: StoreEnvironment;
  readonly settings: Settings;
  readonly replica: ReplicaSettings;
  readonly root: string;
  readonly target: Target;
  readonly tenure: Tenure;
}

export interface Revived {
  readonly wasMissing: boolean;
  /** The number of the point that was restored. */
  readonly restored?: number | undefined;
  /** Absent if the target did not answer. */
  readonly sight?: Sight | undefined;
  /** The directory knows that another writer went on, and could not catch up. */
  readonly isBehind?: true | undefined;
}

/** Rejects for a directory that could never be replicated to this target. */
export async function revive(revival: Revival): Promise<Revived> {
  const { environment, replica, root, target, tenure } = revival;
  const wasMissing = !hasIdentity(environment.fileSystem, root);
  const lineage = new Lineage(environment.fileSystem, root, target.descriptor);
  // A parent that also holds the store cannot be what an unmounted volume has left.
  const isBeside = typeof replica.target === 'string' && isWithin(root, resolve(replica.target, '..'));
  const sight = wasMissing
    ? await lookAgain(await target.open(isBeside), tenure, undefined)
    : await glance(revival, lineage);
  const marker = wasMissing ? undefined : readSentMarker(environment.fileSystem, root);
  const mayLack = sight ? sight.latest !== undefined && !lineage.has(sight.latest.point) : lineage.isOfTarget;
  if (marker?.hasLost && mayLack) throw lostBlocks(root, target.descriptor);
  if (marker?.isRewound && mayLack) {
    throw new MillraceError(
      'ERR_MILLRACE_NOT_OWNER',
      `${root} was restored to the earlier point ${marker.number}, so it cannot continue its replica: give it a new, ` +
        `empty target in place of ${nameOf(target.descriptor)}`,
      { details: { directory: root } },
    );
  }
  if (sight === undefined) return { wasMissing, isBehind: marker?.isBehind };
  return catchUp(revival, lineage, wasMissing, sight).catch((error: unknown) => {
    // An outage keeps out only a store that is missing, or known to be behind.
    const isCurrent =
      !wasMissing && hasIdentity(environment.fileSystem, root) && lineage.has(sight.latest?.point ?? '');
    if (isCurrent && isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')) return { wasMissing, sight };
    throw error;
  });
}

async function catchUp(revival: Revival, lineage: Lineage, wasMissing: boolean, first: Sight): Promise<Revived> {
  const { environment, replica, root, target, tenure } = revival;
  let sight = first;
  const predecessor = new Predecessor(environment, replica, tenure);
  let restored: number | undefined;
  const lacks = ({ point }: PointHead): boolean => (wasMissing && restored === undefined) || !lineage.has(point);
  if (sight.latest !== undefined && lacks(sight.latest)) {
    refuseOtherKind(sight.latest, revival.settings);
    if (!wasMissing) await refuseOwnChanges(revival, target, sight.latest);
    if (!replica.restoreIfMissing) throw notRestored(revival, sight.latest, wasMissing);
    if (!wasMissing) await markBehind(environment.fileSystem, root);
    await tenure.standBy(target);
  }
  let isSuspect = !wasMissing && (await mayLackObjects(revival, sight));
  for (;;) {
    // An existing store's own first upload is no reason to wait.
    const mayBeBusy = wasMissing || sight.latest !== undefined;
    if (mayBeBusy && !isVacant(sight, lineage, originOf(environment, root)))
      sight = await predecessor.outwait(target, sight);
    if (sight.latest === undefined || !(lacks(sight.latest) || isSuspect)) return { wasMissing, restored, sight };
    if (!replica.restoreIfMissing && lacks(sight.latest)) throw notRestored(revival, sight.latest, wasMissing);
    const isBehind = !wasMissing && lacks(sight.latest);
    restored = await restorePoint(revival, sight.latest);
    if (isBehind)
      warn('MILLRACE_REPLICA_CAUGHT_UP', `${root} was behind its replica: restored point ${restored} over it`);
    isSuspect = false;
    sight = await lookAgain(target, tenure, sight);
  }
}

export function originOf(environment: StoreEnvironment, root: string): Origin {
  const marker = readSentMarker(environment.fileSystem, root);
  if (marker === undefined) return 'written';
  if (marker.writer === undefined) return 'restored';
  return agree(marker.writer, identityOf(environment, root)) ? 'written' : 'copied';
}

/** For an existing store, which opens unless the target is somebody else's. Its first attempt reports other faults. */
async function glance({ environment, root, target, tenure }: Revival, lineage: Lineage): Promise<Sight | undefined> {
  const { fileSystem, timers } = environment;
  const within = async <T>(work: Promise<T>, time: number): Promise<T | undefined> =>
    (await finishesWithin(work, time, timers, { keepAlive: true }).catch(unlessForeign)) ? work : undefined;
  const [storeId, marker] = [readIdentity(fileSystem, root), readSentMarker(fileSystem, root)];
  // With a target that is always slow, a store that is behind would otherwise never catch up.
  const patience = marker?.isBehind ? LISTING_PATIENCE : ANSWER_PATIENCE;
  const terms = await within(target.open(!lineage.isOfTarget).then(readTerms), patience);
  const sight = terms && (await within(sightOf(target, tenure, terms, marker?.number), LISTING_PATIENCE));
  // A new store that has had no edit makes way for the one that was first.
  if (storeId && sight?.latest && !bytesEqual(sight.latest.storeId, storeId) && marker?.number !== 0)
    throw ofOtherStore(target, sight.latest);
  return sight;
}

function unlessForeign(error: unknown): false {
  if (isMillraceError(error, 'ERR_MILLRACE_FOREIGN_FILE')) throw error;
  return false;
}

function notRestored({ root, target }: Revival, { number }: PointHead, wasMissing: boolean): MillraceError {
  return new MillraceError(
    wasMissing ? 'ERR_MILLRACE_STORE_NOT_FOUND' : 'ERR_MILLRACE_NOT_OWNER',
    `${root} ${wasMissing ? 'holds no store' : 'is behind its replica'}, and ${nameOf(target.descriptor)} has point ` +
      `${number}: remove replica.restoreIfMissing to restore it, or give the store a new, empty target`,
    { details: { directory: root } },
  );
}

/** Until a restored store takes a shared location over, its former owner may delete segments there. */
async function mayLackObjects({ environment, settings, root, target }: Revival, { latest }: Sight): Promise<boolean> {
  if (latest === undefined || settings.objects === undefined || originOf(environment, root) !== 'restored')
    return false;
  return !(await hasOwnChanges(environment, root, target, latest));
}

async function restorePoint(revival: Revival, latest: PointHead): Promise<number> {
  const { environment, settings, root, target } = revival;
  const { objects } = settings;
  refuseOtherKind(latest, settings);
  const isOutdated = hasIdentity(environment.fileSystem, root);
  await restoreSuccessor(
    target,
    latest.storeId,
    { dir: root, ...(objects && { objects }), environment },
    isOutdated,
    async () => {
      // Again, now that the directory is locked.
      if (isOutdated) await refuseOwnChanges(revival, target, latest);
      return readPoint(target, { backup: latest.number });
    },
  );
  return latest.number;
}

async function refuseOwnChanges({ environment, root }: Revival, place: BackupPlace, latest: PointHead): Promise<void> {
  if (!(await hasOwnChanges(environment, root, place, latest))) return;
  throw new MillraceError(
    'ERR_MILLRACE_NOT_OWNER',
    `another writer has continued ${nameOf(place.descriptor)} up to point ${latest.number}, and ${root} may have ` +
      `changes that never got there. Start on another, empty directory, and ${rescueAdvice(root)}`,
    { details: { directory: root } },
  );
}

function refuseOtherKind({ wal }: BackupHead, { diskless }: Settings): void {
  if ((wal === undefined) !== (diskless === undefined)) return;
  const advice = wal ? 'with a WAL: open it without `wal: false`' : 'without a WAL: open it with `wal: false`';
  const details = { replicaHasWal: wal !== undefined };
  throw new MillraceError('ERR_MILLRACE_UNSUPPORTED', `the replica is of a store ${advice}`, { details });
}
