/** The only place that knows what lies where in a store's directory. */
import { join } from 'node:path';
import { TEMPORARY_SUFFIX } from '../../base/whole-file.ts';
import { LOCK_FILE, LOCK_GUARD, LOCK_SOCKET } from './lock.ts';
import { STORE_FILE } from './identity.ts';
import { RESERVE_FILE } from './reserve-file.ts';

export interface StorePaths {
  readonly root: string;
  readonly manifest: string;
  readonly wal: string;
  /** WAL files of another geometry, until they take the place of the present ones. */
  readonly walNew: string;
  /** WAL files that have been replaced. */
  readonly walOld: string;
  readonly objects: string;
}

export function storePaths(root: string): StorePaths {
  return {
    root,
    manifest: join(root, 'manifest'),
    wal: join(root, 'wal'),
    walNew: join(root, 'wal.new'),
    walOld: join(root, 'wal.old'),
    objects: join(root, 'objects'),
  };
}

/** Holds the claim that this directory last made on its object location. */
export const OWNER_FILE = 'OWNER';
/** Says which objects a store that does not own its location has written itself. */
export const WRITTEN_FILE = 'WRITTEN';
/** Says which points of a replica this directory descends from. */
export const REPLICA_FILE = 'REPLICA';
/** Says how much of this directory a point of its replica has. */
export const SENT_FILE = 'SENT';
/** Says which opening of the store wrote which part of the WAL. */
export const SESSIONS_FILE = 'SESSIONS';
/** Beside the manifest, holds the compaction options of the last writer. */
export const OPTIONS_FILE = 'COMPACTION-OPTIONS';
/** Among the WAL files, names the last session. Writing the shutdown marker removes it. */
export const SESSION_TOKEN = 'lane-000.clean.tmp';

/** Says that a restore into the directory is under way, or was cut short. */
export const RESTORE_MARKER = 'RESTORING';

/** Names that a store, or its unfinished creation, may have in its directory. */
export const STORE_NAMES: ReadonlySet<string> = new Set([
  STORE_FILE,
  STORE_FILE + TEMPORARY_SUFFIX,
  LOCK_FILE,
  LOCK_FILE + TEMPORARY_SUFFIX,
  LOCK_SOCKET,
  LOCK_GUARD,
  RESERVE_FILE,
  OWNER_FILE,
  OWNER_FILE + TEMPORARY_SUFFIX,
  WRITTEN_FILE,
  WRITTEN_FILE + TEMPORARY_SUFFIX,
  REPLICA_FILE,
  REPLICA_FILE + TEMPORARY_SUFFIX,
  SENT_FILE,
  SESSIONS_FILE,
  'manifest',
  'wal',
  'objects',
]);
