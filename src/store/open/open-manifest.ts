/** Opens the coordinator that lives in a store's directory. */
import { type EmbeddedCoordinator, openEmbeddedCoordinator } from '../../coordinator/embedded-coordinator.ts';
import { type TimedCoordinator, timedCoordinator } from '../../coordinator/timed-coordinator.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import type { StorePaths } from '../directory/paths.ts';

export interface OpenedManifest extends TimedCoordinator<EmbeddedCoordinator> {
  /** Resolves with the error when a write has failed, after which nothing is accepted any more. */
  readonly broken: Promise<Error>;
}

export async function openManifest(
  { fileSystem, clock, random }: StoreEnvironment,
  settings: Settings,
  paths: StorePaths,
  storeId: Uint8Array,
): Promise<OpenedManifest> {
  let failed: ((error: Error) => void) | undefined;
  const broken = new Promise<Error>((resolve) => {
    failed = resolve;
  });
  const coordinator = await openEmbeddedCoordinator({
    fileSystem,
    directory: paths.manifest,
    storeId,
    clock,
    random,
    readOnly: settings.readOnly,
    failed,
    times: { deleteGrace: settings.compaction.deleteGrace },
  });
  return { ...timedCoordinator(coordinator, clock), broken };
}
