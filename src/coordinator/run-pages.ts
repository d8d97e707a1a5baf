/** The runs of an object in pages: a segment can hold a million, which would exhaust the heap as one answer. */
import type { Slicer } from '../base/slices.ts';
import type { FoundRun, ObjectCoordinator } from './coordinator.ts';

export const PAGE_RUNS = 2048;
/** Of making a run's description and looking at it. */
const RUN_WORK = 2;

export async function* runPages(
  coordinator: ObjectCoordinator,
  key: string,
  slicer: Slicer,
): AsyncGenerator<FoundRun[]> {
  for (let fromByte = 0; ;) {
    const runs = await coordinator.objectRunsFrom(key, fromByte, PAGE_RUNS);
    yield runs;
    await slicer.spend(RUN_WORK * runs.length);
    const last = runs[PAGE_RUNS - 1];
    if (last === undefined) return;
    fromByte = last.byteOffset + 1;
  }
}
