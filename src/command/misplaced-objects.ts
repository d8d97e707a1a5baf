/** A writer with a mistyped `--objects` would commit records that no other process of its shared store can read. */
import { openShared, type PlaceOptions } from './open-place.ts';
import { isInlineKey } from '../coordinator/object-key.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import type { Store } from '../store/store.ts';

/** So many objects are looked for. One that is there proves the location. */
const SAMPLE = 16;
const PAGE = 1_000;

/** Opens the store read-only, because a writer would at once move inline objects to the wrong location. */
export async function refuseMisplaced(place: PlaceOptions): Promise<void> {
  const store = await openShared(place, { readOnly: true }).catch((error: unknown) => {
    // The writer creates or upgrades the schema, or fails in the same way.
    if (!isMillraceError(error, 'ERR_MILLRACE_REFUSED')) throw error;
  });
  if (store === undefined) return;
  const objectKey = await missingKey(store).finally(() => store.close());
  if (objectKey === undefined) return;
  throw new MillraceError(
    'ERR_MILLRACE_OBJECT_NOT_FOUND',
    `--objects must be the location of the store's objects, but it lacks them, such as ${objectKey}`,
    { details: { objectKey } },
  );
}

async function missingKey(store: Store): Promise<string | undefined> {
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
