/** Assembles the writer of a directory, in the order that recovery needs: lock, manifest, objects, pool, WAL. */
import { resolve } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import { WritingLedger } from '../../coordinator/writing-ledger.ts';
import { type Closer, closingOnFailure } from '../closing.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import { optionsFile, removeUnfinishedOptions } from '../directory/options-file.ts';
import { SENT_FILE } from '../directory/paths.ts';
import { DiskRoom } from '../space/disk-room.ts';
import { Store } from '../store.ts';
import { onFirstUse } from '../threads/first-use.ts';
import { backupSubject, beginOpening, commonParts, coordinatorOver, type Opening, startJobs } from './common.ts';
import { guardedCoordinator } from './guarded-coordinator.ts';
import { type LockedDirectory, withLockedDirectory } from './open-directory.ts';
import { admitWriter, openObjects } from './open-objects.ts';
import type { PreparedReplica } from './open-replica.ts';
import { openWriter } from './open-writer.ts';
import { reopenAsReader } from './reader.ts';
import { keepOptions, withStoredOptions } from './stored-options.ts';

const loadReplica = onFirstUse(() => import('./open-replica.ts'));

export function openLocal(environment: StoreEnvironment, given: Settings, dir: string): Promise<Store> {
  const { fileSystem } = environment;
  return closingOnFailure(async (replicaClosers) => {
    const replica = await prepareReplica(environment, given, dir, replicaClosers);
    return withLockedDirectory(environment, dir, given.diskless === undefined, async (fenced, directory) => {
      const settings = directory.isNew
        ? given
        : await withStoredOptions(given, optionsFile(fileSystem, directory.paths));
      const reopen = (): Promise<Store> => reopenAsReader(environment, given, dir);
      return closingOnFailure((opened) => assemble(beginOpening(fenced, settings, opened), directory, replica, reopen));
    });
  });
}

/** `undefined` unless the store has a replica, or has had one. */
async function prepareReplica(
  environment: StoreEnvironment,
  settings: Settings,
  dir: string,
  opened: Closer[],
): Promise<PreparedReplica | undefined> {
  if (!(settings.replica ?? attempt(() => environment.fileSystem.statSync(resolve(dir, SENT_FILE))))) return undefined;
  return (await loadReplica()).prepareReplica(environment, dir, settings, opened);
}

async function assemble(
  opening: Opening,
  directory: LockedDirectory,
  prepared: PreparedReplica | undefined,
  reopen: () => Promise<Store>,
): Promise<Store> {
  const { environment, settings } = opening;
  const { fileSystem, clock } = environment;
  const { paths, storeId, lock, reserve } = directory;
  const { promise: broken, resolve: failed } = Promise.withResolvers<Error>();
  const ledger = await WritingLedger.open({ fileSystem, directory: paths.manifest, storeId, clock, reserve, failed });
  const { coordinator: manifest, timings } = coordinatorOver(opening, ledger, directory);

  const guarding = { ...opening, coordinator: manifest, directory, isHeir: prepared?.isHeir };
  const location = await openObjects(guarding, paths);
  await admitWriter(guarding, location);
  const room = new DiskRoom({ ...location, environment, settings, coordinator: manifest, reserve });
  ledger.onGarbage = (change) => room.noteGarbage(change);
  const { collector } = room;
  const coordinator = guardedCoordinator(manifest, location, collector, false);

  const common = commonParts(opening, { coordinator, timings }, location);
  const { jobs, parts, writing } = await startJobs(opening, common, location, room, lock.fence);
  const local = { ...directory, coordinator, ledger, broken };
  const { fromWal, ...opened } = await openWriter(jobs, local, common);
  await location.guard?.opened();
  await room.follow(opened.writer);
  const attached = await prepared?.attach(jobs, local, location, { ...opened, collector });

  const store = new Store({
    ...parts,
    ...fromWal,
    shared: false,
    local: { ...backupSubject(environment, directory, coordinator, location), reopen },
    writing: { ...writing, ...opened, ...attached, collector, lock, lacksStream: (name) => ledger.lacks(name) },
  });
  await store.ready();
  await keepOptions(settings, () => {
    removeUnfinishedOptions(fileSystem, paths);
    return optionsFile(fileSystem, paths);
  });
  await attached?.replica?.start();
  location.guard?.announceTo(parts.announcer);
  return store;
}
