/** Puts the object store of a lone writer behind the writer's fence. */
import type { Fence } from '../../base/fence.ts';
import { MeteredObjectStore } from '../../object/metered-object-store.ts';
import type { ObjectStore, ObjectStoreDescriptor, ObjectWriter } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';

/** Pool workers that open a directory from the result check the fence themselves. */
export function fencedDescriptor(descriptor: ObjectStoreDescriptor, fence: Fence | undefined): ObjectStoreDescriptor {
  if (fence === undefined || descriptor.module !== DIRECTORY_MODULE) return descriptor;
  return { ...descriptor, options: { ...descriptor.options, fence: fence.data } };
}

/** For objects outside the store's directory: the next writer may need what this one takes for garbage. */
export class FencedObjectStore extends MeteredObjectStore {
  readonly #fence: Fence | undefined;

  constructor(inner: ObjectStore, fence: Fence | undefined) {
    super(inner);
    this.#fence = fence;
  }

  override async create(...object: Parameters<ObjectStore['create']>): Promise<ObjectWriter> {
    this.#fence?.check();
    return super.create(...object);
  }

  override async delete(...which: Parameters<ObjectStore['delete']>): Promise<string[]> {
    this.#fence?.check();
    return super.delete(...which);
  }

  override async removeUnfinished(...which: Parameters<ObjectStore['removeUnfinished']>): Promise<number> {
    this.#fence?.check();
    return super.removeUnfinished(...which);
  }
}
