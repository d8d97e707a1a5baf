/** The one way to delete: the collector, the search for orphans and the sweep of unfinished uploads all take it. */
import type { Fence } from '../../base/fence.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import { MeteredObjectStore } from '../../object/metered-object-store.ts';
import type { DeleteFailed, ObjectStore, ObjectStoreDescriptor, ObjectWriter } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';

export interface DeletionRights {
  /** Resolves to why the store may remove only what it has written itself; `undefined` for the owner. */
  beforeRemoval(deletes: boolean): Promise<MillraceError | undefined>;
  /** The keys that it has written itself. */
  ownOf(keys: readonly string[]): Promise<string[]>;
}

export interface ObjectChecks {
  /** For objects outside the store's directory: the next writer may need what this one takes for garbage. */
  readonly fence?: Fence | undefined;
  /** For a location that copies of the store may share. */
  readonly rights?: DeletionRights | undefined;
}

/** The fence is checked right before each change, because the directory may be lost while the rights are looked up. */
export class GuardedObjectStore extends MeteredObjectStore {
  readonly #checks: ObjectChecks;

  constructor(inner: ObjectStore, checks: ObjectChecks) {
    super(inner);
    this.#checks = checks;
  }

  override async create(...object: Parameters<ObjectStore['create']>): Promise<ObjectWriter> {
    this.#checks.fence?.check();
    return super.create(...object);
  }

  override async delete(keys: readonly string[], failed?: DeleteFailed): Promise<string[]> {
    const { rights } = this.#checks;
    const doubt = rights && (await rights.beforeRemoval(true));
    if (rights === undefined || doubt === undefined) return this.#delete(keys, failed);
    const own = new Set(await rights.ownOf(keys));
    for (const key of keys) if (!own.has(key)) failed?.(key, doubt);
    return own.size === 0 ? [] : this.#delete([...own], failed);
  }

  override async removeUnfinished(...which: Parameters<ObjectStore['removeUnfinished']>): Promise<number> {
    const { rights } = this.#checks;
    const [, dryRun, isAbandoned] = which;
    const doubt = rights === undefined || dryRun === true ? undefined : await rights.beforeRemoval(false);
    if (rights === undefined || doubt === undefined) return this.#removeUnfinished(...which);
    // Age does not tell whose an upload is.
    if (isAbandoned === undefined) throw doubt;
    const isOwn = async (key: string): Promise<boolean> => (await rights.ownOf([key])).length > 0;
    return this.#removeUnfinished(0, false, async (key) => (await isOwn(key)) && isAbandoned(key));
  }

  #delete(keys: readonly string[], failed: DeleteFailed | undefined): Promise<string[]> {
    this.#checks.fence?.check();
    return super.delete(keys, failed);
  }

  #removeUnfinished(...which: Parameters<ObjectStore['removeUnfinished']>): Promise<number> {
    this.#checks.fence?.check();
    return super.removeUnfinished(...which);
  }
}

/** Pool workers that open a directory from the result check the fence themselves. */
export function fencedDescriptor(descriptor: ObjectStoreDescriptor, fence: Fence | undefined): ObjectStoreDescriptor {
  if (fence === undefined || descriptor.module !== DIRECTORY_MODULE) return descriptor;
  return { ...descriptor, options: { ...descriptor.options, fence: fence.data } };
}
