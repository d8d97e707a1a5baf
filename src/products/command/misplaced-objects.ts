/** A writer with a mistyped `--objects` would commit records that no other process of its shared store can read. */
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { missingObjectOf } from '../../internal.ts';
import type { Store } from '../../index.ts';
import { coordinatorAt, openShared, type PlaceOptions } from './open-place.ts';

/** Opens the store read-only, because a writer would at once move inline objects to the wrong location. */
export async function refuseMisplaced(place: PlaceOptions): Promise<void> {
  const look = (): Promise<Store> => openShared(place, { readOnly: true });
  const store = await look().catch(async (error: unknown) => {
    if (!isMillraceError(error, 'ERR_MILLRACE_REFUSED')) throw error;
    // The writer creates the schema, or fails in the same way.
    if (!error.details['version']) return undefined;
    // Only an upgraded schema can be read. The coordinator alone touches no object.
    await (await (await coordinatorAt(place.coordinator ?? '', true)).open()).close();
    return look();
  });
  if (store === undefined) return;
  const objectKey = await missingObjectOf(store).finally(() => store.close());
  if (objectKey === undefined) return;
  throw new MillraceError(
    'ERR_MILLRACE_OBJECT_NOT_FOUND',
    `--objects must be the location of the store's objects, but it lacks them, such as ${objectKey}`,
    { details: { objectKey } },
  );
}
