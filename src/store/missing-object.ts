/** Finds out whether a store was opened with the wrong location of its objects. */
import { isInlineKey } from '../coordinator/object-key.ts';
import type { Store } from './store.ts';

/** So many objects are looked for. One that is there proves the location. */
const SAMPLE = 16;
const PAGE = 1_000;

/** The key of a committed object that is missing, unless another one is there. */
export async function missingObjectOf(store: Store): Promise<string | undefined> {
  const oldest = await store.objects({ state: 'committed', limit: PAGE });
  let missing: string | undefined;
  for (const { key } of oldest.filter((object) => !isInlineKey(object.key)).slice(0, SAMPLE)) {
    const { state, storedBytes } = await store.describeObject(key);
    if (storedBytes !== undefined) return undefined;
    // Another process may have replaced it meanwhile.
    if (state === 'committed') missing ??= key;
  }
  return missing;
}
