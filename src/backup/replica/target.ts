/** Opens the target of a replica. Terms keep other writers out, so a directory is not locked. */
import { join, resolve, sep } from 'node:path';
import type { BackupPlace } from '../target/catalogue.ts';
import { required } from '../../base/assert.ts';
import { releaseMemory } from '../../base/release-memory.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { isMillraceError, MillraceError, deserializeError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { ObjectStore, ObjectStoreComponent, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { openDescriptor } from '../../object/open-descriptor.ts';
import { S3_MODULE } from '../../object/own-modules.ts';
import { writeObject } from '../../object/write-object.ts';
import { refuseSamePlace } from '../backup.ts';
import { descriptorOf, type TargetPlace } from '../backup-target.ts';
import { copyPoolOf, type StoreEnvironment } from '../../store/config/environment.ts';
import type { ReplicaSettings } from '../../store/config/replica-options.ts';
import type { DirectoryCalls, DirectoryResult } from '../../store/threads/directory-job.ts';
import type { Copiers } from '../../store/threads/pool.ts';

type Call = <Name extends keyof DirectoryCalls>(
  name: Name,
  ...args: Parameters<DirectoryCalls[Name]>
) => Promise<DirectoryResult<Name>>;

/** Refuses the mistakes that show without a request. */
export function checkTarget(target: TargetPlace, dir: string, objects: ObjectStoreComponent | undefined): void {
  if (objects !== undefined) refuseSamePlace(objects.descriptor, descriptorOf(target));
  if (typeof target === 'string' && isWithin(target, dir))
    throw invalid("option replica.target must be outside the store's directory");
}

export function isWithin(path: string, directory: string): boolean {
  return (resolve(path) + sep).startsWith(join(resolve(directory), sep));
}

/** One connection for the opening of a store and all its life. */
export class Target implements BackupPlace {
  /** Only it touches a directory. */
  readonly pool: Copiers;
  /** Called when a request on this thread has been answered. */
  onAnswer: (() => void) | undefined;
  readonly #settings: ReplicaSettings;
  readonly #root: string;
  #place: BackupPlace | undefined;
  #observed: ObjectStore | undefined;
  #opening: Promise<void> | undefined;
  #isClosed = false;

  /** `source`: where the store's objects are, unless that is its directory, `root`. */
  constructor(environment: StoreEnvironment, settings: ReplicaSettings, root: string, source?: ObjectStoreDescriptor) {
    this.#settings = settings;
    this.#root = root;
    this.pool = copyPoolOf(environment, source === undefined ? {} : { source });
  }

  get objects(): ObjectStore {
    return required(this.#observed, 'the target is open');
  }

  /** For requests beside an upload, whose answers must not hide that it hangs. */
  get unobserved(): BackupPlace {
    return required(this.#place, 'the target is open');
  }

  get descriptor(): ObjectStoreDescriptor {
    return this.#place?.descriptor ?? descriptorOf(this.#settings.target);
  }

  /** Unless it is open. `mayCreate`: that a directory is missing is no sign of a volume with a replica on it. */
  async open(mayCreate: boolean): Promise<this> {
    if (this.#place !== undefined) return this;
    await (this.#opening ??= openTarget(this.#settings.target, this.pool, this.#root, mayCreate)
      .then((place) => this.#use(place))
      .finally(() => (this.#opening = undefined)));
    return this;
  }

  /**
   * Writes a term or a note, whose key says it all. One precedes every other write, so it also finds out that a bucket
   * has no conditional writes, which a replica can do without.
   */
  async writeNote(key: string): Promise<void> {
    try {
      await writeObject(this.objects, key, [Buffer.from('millrace\n')]);
      this.onAnswer?.();
    } catch (error) {
      // An earlier attempt has lost its answer.
      if (isMillraceError(error, 'ERR_MILLRACE_OBJECT_EXISTS')) return;
      const { module, options } = this.descriptor;
      const isConditional = module === S3_MODULE && options['conditionalWrites'] !== false;
      if (!isConditional || !isMillraceError(error, 'ERR_MILLRACE_UNSUPPORTED')) throw error;
      const descriptor = { ...this.descriptor, options: { ...options, conditionalWrites: false } };
      await this.#use({ descriptor, objects: await openDescriptor(descriptor) });
      await this.writeNote(key);
    }
  }

  /** Never rejects, but a thread that hangs in a mount cannot be ended. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.pool.destroy(), this.#place?.objects.close()]);
  }

  async #use(place: BackupPlace): Promise<void> {
    if (this.#isClosed) {
      await place.objects.close();
      throw new MillraceError('ERR_MILLRACE_CLOSED', 'the store was closed');
    }
    const former = this.#place;
    this.#place = place;
    this.#observed = observed(place.objects, () => this.onAnswer?.());
    await former?.objects.close();
  }
}

async function openTarget(target: TargetPlace, pool: Copiers, store: string, mayCreate: boolean): Promise<BackupPlace> {
  if (typeof target !== 'string') return { objects: await target.open(), descriptor: target.descriptor };
  const { module, options } = descriptorOf(target);
  const descriptor = { module, options: { ...options, onMount: true } };
  const call: Call = (name, ...args) =>
    pool.call({ type: 'call', objects: descriptor, name, args }) as Promise<DirectoryResult<typeof name>>;
  const { isMountPoint } = await call('prepare', mayCreate, store);
  if (isMountPoint)
    warn(
      'MILLRACE_REPLICA_MOUNT',
      `${target} is a mount point, so without its volume a lost store would start empty: keep the replica in a ` +
        'directory inside it',
    );
  return { objects: objectsBehind(call), descriptor };
}

function observed(objects: ObjectStore, answered: () => void): ObjectStore {
  const noted = <T>(answer: T): T => {
    answered();
    return answer;
  };
  return {
    writerMemory: objects.writerMemory,
    stream: objects.stream?.bind(objects),
    create: (...args) => objects.create(...args),
    read: async (...args) => noted(await objects.read(...args)),
    size: async (...args) => noted(await objects.size(...args)),
    async *list(...args) {
      for await (const entry of objects.list(...args)) yield noted(entry);
      answered();
    },
    delete: async (...args) => noted(await objects.delete(...args)),
    removeUnfinished: (...args) => objects.removeUnfinished(...args),
    close: () => objects.close(),
  };
}

/** It holds an object in memory until its commit. Large segments do not come this way. */
function objectsBehind(call: Call): ObjectStore {
  return {
    create: async (key) => {
      const parts: Uint8Array[] = [];
      return {
        write: async (bytes) => void parts.push(new Uint8Array(bytes)),
        commit: async () => {
          const bytes = parts.reduce((sum, { length }) => sum + length, 0);
          await call('write', key, parts);
          parts.forEach(releaseMemory);
          return bytes;
        },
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
      for (const [key, error] of errors) failed?.(key, deserializeError(error));
      return gone;
    },
    removeUnfinished: (startedBefore, dryRun) => call('removeUnfinished', startedBefore, dryRun),
    close: () => Promise.resolve(),
  };
}
