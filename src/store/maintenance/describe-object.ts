/** What is known of one object: by the coordinator, and by the object store. */
import { inSlices, mapped } from '../../base/slices.ts';
import type {
  FoundRun,
  ObjectCoordinator,
  ObjectDescription,
  StreamCoordinator,
} from '../../coordinator/coordinator.ts';
import { pagesOfStreams } from '../../coordinator/select-streams.ts';
import { invalid, shown } from '../../errors/argument-checks.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { plainGeneration } from '../../record/generation.ts';
import { OBJECT_STATES } from './object-filter.ts';

/** One object, as the coordinator and the object store know it. */
export interface DescribedObject extends ObjectDescription {
  /** Its live runs in the order of their bytes, with the names of their streams. */
  readonly runs: readonly (FoundRun & {
    /** `undefined` when the stream was deleted. */
    readonly stream: string | undefined;
  })[];
  /** Its size in the object store; `undefined` when it is not there. */
  readonly storedBytes: number | undefined;
}

/** Throws `ERR_MILLRACE_OBJECT_NOT_FOUND` for a key that the coordinator does not know. */
export async function describeObject(
  coordinator: ObjectCoordinator & StreamCoordinator,
  objects: ObjectStore,
  key: string,
): Promise<DescribedObject> {
  if (typeof key !== 'string') throw invalid(`object key must be a string, not ${shown(key)}`);
  const object = await findObject(coordinator, key);
  if (object === undefined) {
    throw new MillraceError('ERR_MILLRACE_OBJECT_NOT_FOUND', `the store has no object ${JSON.stringify(key)}`, {
      details: { key },
    });
  }
  return { ...forUsers(object), runs: await namedRuns(coordinator, key), storedBytes: await objects.size(key) };
}

/** Without the flag of a packed object in its generation. */
export function forUsers(object: ObjectDescription): ObjectDescription {
  return { ...object, generation: plainGeneration(object.generation) };
}

export async function namedRuns(
  coordinator: ObjectCoordinator & StreamCoordinator,
  key: string,
): Promise<DescribedObject['runs']> {
  const runs = await coordinator.objectRuns(key);
  const names = new Map<number, string>();
  for await (const page of pagesOfStreams(
    coordinator,
    runs.map(({ streamId }) => streamId),
  )) {
    for (const { streamId, name } of page) names.set(streamId, name);
  }
  return inSlices(mapped(runs, 4, (run) => ({ ...run, stream: names.get(run.streamId) })));
}

async function findObject(
  coordinator: ObjectCoordinator & StreamCoordinator,
  key: string,
): Promise<ObjectDescription | undefined> {
  const [found] = await coordinator.classifyKeys([key]);
  const state = OBJECT_STATES.find((candidate) => candidate === found);
  if (state === undefined) return undefined;
  // No key lies between a key and what it begins with.
  const [object] = await coordinator.listObjects({ state, after: key.slice(0, -1), limit: 1 });
  return object?.key === key ? object : undefined;
}
