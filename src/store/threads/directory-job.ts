/** Calls to the directory of a replica. They run in a pool worker, so a mount that hangs holds up nothing else. */
import { dirname, sep } from 'node:path';
import { isOnOneVolume, NodeFileSystem, realPath } from '../../base/node-file-system.ts';
import { releaseMemory } from '../../base/release-memory.ts';
import { type ErrorData, serializeError } from '../../errors/millrace-error.ts';
import { unmounted } from '../../object/mount-file-system.ts';
import type { ObjectEntry, ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { writeObject } from '../../object/write-object.ts';
import { copyMode } from '../../base/copy-mode.ts';
import { refuseInside } from '../directory/refuse-inside.ts';
import { makeParents, openFailure } from '../directory/creation.ts';

export interface DirectoryCalls {
  readonly prepare: (mayCreate: boolean, store: string) => Promise<{ isMountPoint: boolean }>;
  readonly write: (key: string, parts: readonly Uint8Array[]) => Promise<void>;
  readonly read: (key: string, position: number, length: number) => Promise<Uint8Array>;
  readonly size: (key: string) => Promise<number | undefined>;
  readonly list: (prefix: string | undefined) => Promise<ObjectEntry[]>;
  readonly delete: (keys: readonly string[]) => Promise<{ gone: string[]; errors: Map<string, ErrorData> }>;
  readonly removeUnfinished: (startedBefore: number, dryRun: boolean | undefined) => Promise<number>;
}

/** Plain data: it crosses a thread. */
export interface DirectoryJob {
  readonly type: 'call';
  readonly objects: ObjectStoreDescriptor;
  readonly name: keyof DirectoryCalls;
  readonly args: readonly unknown[];
}

export type DirectoryResult<Name extends keyof DirectoryCalls = keyof DirectoryCalls> = Awaited<
  ReturnType<DirectoryCalls[Name]>
>;

export async function runDirectoryJob(job: DirectoryJob, objects: ObjectStore): Promise<DirectoryResult> {
  const root = String(job.objects.options['root']);
  const call = callsOf(root, objects)[job.name] as (...args: unknown[]) => Promise<DirectoryResult>;
  return call(...job.args).catch((error: unknown) => {
    throw openFailure(root, error);
  });
}

function callsOf(root: string, objects: ObjectStore): DirectoryCalls {
  return {
    prepare: async (mayCreate, store) => {
      const fileSystem = new NodeFileSystem();
      refuseInside(root);
      // The dot makes a link tell of what it leads to.
      if (!mayCreate && fileSystem.statSync(root + sep + '.') === undefined) throw unmounted(root);
      makeParents(fileSystem, root, [], store, copyMode(store));
      return { isMountPoint: !isOnOneVolume(root, dirname(realPath(root))) };
    },
    write: (key, parts) => writeObject(objects, key, parts).then(() => parts.forEach(releaseMemory)),
    read: (...range) => objects.read(...range),
    size: (key) => objects.size(key),
    list: (prefix) => Array.fromAsync(objects.list(prefix)),
    delete: async (keys) => {
      const errors = new Map<string, ErrorData>();
      const gone = await objects.delete(keys, (key, error) => {
        errors.set(key, serializeError(error, 'ERR_MILLRACE_WRITE_FAILED'));
      });
      return { gone, errors };
    },
    removeUnfinished: (...which) => objects.removeUnfinished(...which),
  };
}
