/** Opens the target of a replica. Terms keep other writers out, so a directory is not locked. */
import { join, resolve, sep } from 'node:path';
import type { BackupPlace } from '../../backup/catalogue.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { unpackError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { ObjectStore, ObjectStoreComponent } from '../../object/object-store.ts';
import { refuseSamePlace } from '../backup/backup.ts';
import { type BackupTarget, descriptorOf } from '../backup/backup-target.ts';
import type { DirectoryCalls, DirectoryResult } from '../threads/directory-job.ts';
import type { CopyPool } from '../threads/pool.ts';

type Call = <Name extends keyof DirectoryCalls>(
  name: Name,
  ...args: Parameters<DirectoryCalls[Name]>
) => Promise<DirectoryResult<Name>>;

/** Refuses the mistakes that show without a request. */
export function checkTarget(target: BackupTarget, dir: string, objects: ObjectStoreComponent | undefined): void {
  if (objects !== undefined) refuseSamePlace(objects.descriptor, descriptorOf(target));
  if (typeof target === 'string' && isWithin(target, dir))
    throw invalid("option replica.target must be outside the store's directory");
}

export function isWithin(path: string, directory: string): boolean {
  return (resolve(path) + sep).startsWith(join(resolve(directory), sep));
}

/** Only `pool` touches a directory. `mayCreate`: that it is missing is no sign of a volume with a replica on it. */
export async function openTarget(
  target: BackupTarget,
  pool: CopyPool,
  { mayCreate, warnsOfMount }: { readonly mayCreate: boolean; readonly warnsOfMount?: boolean },
): Promise<BackupPlace> {
  if (typeof target !== 'string') return { objects: await target.open(), descriptor: target.descriptor };
  const { module, options } = descriptorOf(target);
  const descriptor = { module, options: { ...options, onMount: true } };
  const call: Call = (name, ...args) =>
    pool.call({ type: 'call', objects: descriptor, name, args }) as Promise<DirectoryResult<typeof name>>;
  const { isMountPoint } = await call('prepare', mayCreate);
  if (isMountPoint && warnsOfMount === true)
    warn(
      'MILLRACE_REPLICA_MOUNT',
      `${target} is a mount point, so without its volume a lost store would start empty: keep the replica in a ` +
        'directory inside it',
    );
  return { objects: objectsBehind(call), descriptor };
}

/** It holds an object in memory until its commit. Large segments do not come this way. */
function objectsBehind(call: Call): ObjectStore {
  return {
    create: async (key) => {
      const parts: Uint8Array[] = [];
      return {
        write: async (bytes) => void parts.push(new Uint8Array(bytes)),
        commit: () => call('write', key, parts).then(() => parts.reduce((sum, { length }) => sum + length, 0)),
        abort: () => Promise.resolve(),
      };
    },
    read: (key, position, length) => call('read', key, position, length),
    size: (key) => call('size', key),
    async *list(prefix) {
      yield* await call('list', prefix);
    },
    delete: async (keys, failed) => {
      const { gone, errors } = await call('delete', keys);
      for (const [key, error] of errors) failed?.(key, unpackError(error));
      return gone;
    },
    removeUnfinished: (startedBefore, dryRun) => call('removeUnfinished', startedBefore, dryRun),
    close: () => Promise.resolve(),
  };
}
