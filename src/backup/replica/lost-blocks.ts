/**
 * A directory whose WAL has lost blocks that a point holds. A lost tail looks like the end of the WAL, so only `SENT`
 * shows it. The directory no longer descends from its points, and would give their offsets to other records.
 */
import { attempt } from '../../base/any-error.ts';
import { nameOf } from '../target/catalogue.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import type { Corruption } from '../../wal/log-walk.ts';
import { descriptorOf } from '../backup-target.ts';
import { forgetPoints, Lineage } from '../lineage.ts';
import { readSentMarker, writeSentMarker } from '../sent-marker.ts';
import type { ReplicaSettings } from '../../store/config/replica-options.ts';

/** Records a loss also without a `replica`, because later appends and flushes hide it. `blocks`: as in `Position`. */
export async function checkSentBlocks(
  fileSystem: FileSystem,
  root: string,
  replica: ReplicaSettings | undefined,
  { blocks, damages }: { readonly blocks: number; readonly damages: readonly Corruption[] },
): Promise<void> {
  const marker = attempt(() => readSentMarker(fileSystem, root));
  if (marker === undefined) return;
  // The marker counts all lanes together, so with several, a block that a salvage skipped may only seem to be sent.
  if (!(blocks < marker.blocks || damages.some(({ blockSequence }) => blockSequence < marker.blocks))) return;
  await forgetPoints(fileSystem, root);
  await writeSentMarker(fileSystem, root, { ...marker, manifest: '', blocks: 0, hasLost: true });
  const target = replica && descriptorOf(replica.target);
  if (target !== undefined && new Lineage(fileSystem, root, target).isOfTarget) throw lostBlocks(root, target);
}

export function lostBlocks(root: string, target: ObjectStoreDescriptor): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_NOT_OWNER',
    `the WAL of ${root} has lost records that its replica ${nameOf(target)} holds: start on another, empty ` +
      `directory, which restores them. Keep ${root} if it may have later changes: it opens without the replica, or ` +
      'with a new, empty target',
    { details: { directory: root } },
  );
}
