/** The one way to delete: the collector, the search for orphans and the sweep of unfinished uploads all take it. */
import type { MillraceError } from '../../errors/millrace-error.ts';
import { MeteredObjectStore } from '../../object/metered-object-store.ts';
import type { DeleteFailed, ObjectStore } from '../../object/object-store.ts';

export interface DeletionRights {
  /** Resolves to why the store may remove only what it has written itself; `undefined` for the owner. */
  check(deletes: boolean): Promise<MillraceError | undefined>;
  /** The keys that it has written itself. */
  ownOf(keys: readonly string[]): Promise<string[]>;
}

export class OwnedObjectStore extends MeteredObjectStore {
  readonly #rights: DeletionRights;

  constructor(inner: ObjectStore, rights: DeletionRights) {
    super(inner);
    this.#rights = rights;
  }

  override async delete(keys: readonly string[], failed?: DeleteFailed): Promise<string[]> {
    const doubt = await this.#rights.check(true);
    if (doubt === undefined) return super.delete(keys, failed);
    const own = new Set(await this.#rights.ownOf(keys));
    for (const key of keys) if (!own.has(key)) failed?.(key, doubt);
    return own.size === 0 ? [] : super.delete([...own], failed);
  }

  override async removeUnfinished(...which: Parameters<ObjectStore['removeUnfinished']>): Promise<number> {
    const [, dryRun, isAbandoned] = which;
    const doubt = dryRun === true ? undefined : await this.#rights.check(false);
    if (doubt === undefined) return super.removeUnfinished(...which);
    // Age does not tell whose an upload is.
    if (isAbandoned === undefined) throw doubt;
    const isOwn = async (key: string): Promise<boolean> => (await this.#rights.ownOf([key])).length > 0;
    return super.removeUnfinished(0, false, async (key) => (await isOwn(key)) && isAbandoned(key));
  }
}
