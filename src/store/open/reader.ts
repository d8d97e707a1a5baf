/** Assembles a read-only store, which has no lock, no pool and no writer. */
import { resolve } from 'node:path';
import type { CoordinatorComponent } from '../../coordinator/component.ts';
import { FollowingLedger } from '../../read-only/manifest/following-ledger.ts';
import { closingOnFailure } from '../closing.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import { optionsFile } from '../directory/options-file.ts';
import { holdDirectory } from '../directory/same-directory.ts';
import { isBeingReplaced } from '../directory/wal-folder.ts';
import { Store } from '../store.ts';
import { FollowedLog } from '../../read-only/wal/followed-log.ts';
import { FollowedStreams } from '../../read-only/wal/followed-streams.ts';
import { backupSubject, beginOpening, commonParts, coordinatorOver, type Opening, sharedPaths } from './common.ts';
import { type StoreDirectory, withReadOnlyDirectory } from './open-directory.ts';
import { openObjects } from './open-objects.ts';
import { connect, withStoredOptions } from './stored-options.ts';

export function openSharedReader(
  environment: StoreEnvironment,
  given: Settings,
  component: CoordinatorComponent,
): Promise<Store> {
  return closingOnFailure(async (opened) => {
    const { settings, ...timed } = await connect(environment, given, component, opened, { signal: given.signal });
    const opening = beginOpening(environment, settings, opened);
    const { coordinator } = timed;
    const location = await openObjects({ ...opening, coordinator, directory: undefined }, sharedPaths(opening));
    return new Store({ ...commonParts(opening, timed, location), shared: true, service: coordinator }).ready();
  });
}

export function openLocalReader(environment: StoreEnvironment, given: Settings, dir: string): Promise<Store> {
  return withReadOnlyDirectory(environment, dir, async (directory) => {
    const settings = await withStoredOptions(given, optionsFile(environment.fileSystem, directory.paths));
    const reopen = (): Promise<Store> => reopenAsReader(environment, given, dir);
    return closingOnFailure((opened) => follow(beginOpening(environment, settings, opened), directory, reopen));
  });
}

/** For a backup that `close()` has overtaken. */
export function reopenAsReader(environment: StoreEnvironment, given: Settings, dir: string): Promise<Store> {
  const settings = { ...given, dir: resolve(dir), readOnly: true, takeOver: false, replica: undefined };
  return openLocalReader({ ...environment, fileThread: undefined }, settings, settings.dir);
}

/** Follows the manifest of the directory's writer, and its WAL if it has one. */
async function follow(opening: Opening, directory: StoreDirectory, reopen: () => Promise<Store>): Promise<Store> {
  const { environment } = opening;
  const { fileSystem, clock } = environment;
  const { paths, storeId, hasWal } = directory;
  const held = holdDirectory(environment, paths.root, storeId);
  const ledger = await FollowingLedger.open({ fileSystem, directory: paths.manifest, storeId, held }, clock, !hasWal);
  const timed = coordinatorOver(opening, ledger, directory);
  const { coordinator } = timed;
  const location = await openObjects({ ...opening, coordinator, directory }, paths);
  const common = commonParts(opening, timed, location);
  const local = { ...backupSubject(environment, directory, coordinator, location), reopen };
  const isReplacing = (): boolean => isBeingReplaced(fileSystem, paths.wal);
  const followed = local.log && new FollowedLog(local.log, new FollowedStreams(common.followers, common), isReplacing);
  if (followed !== undefined) await ledger.followLog(followed);
  return new Store({ ...common, shared: false, local, followed }).ready();
}
