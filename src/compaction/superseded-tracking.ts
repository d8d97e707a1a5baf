/** Finds the tracking that later snapshots replace. A stream is asked about again only when its runs have changed. */
import type { Coordinator } from '../coordinator/coordinator.ts';
import { neededTracking, runName } from './tracking-runs.ts';

/** Superseded bytes of one object by stream id; streams without any are left out. */
export type Superseded = ReadonlyMap<number, number>;

/** Lives for one view. */
export class SupersededTracking {
  readonly #coordinator: Coordinator;
  readonly #changed: ReadonlySet<number>;
  /** By stream id, the names of the runs whose tracking is needed. */
  readonly #needed = new Map<number, ReadonlySet<string>>();

  /** `changed`: the streams that have gained or lost runs since the last view. */
  constructor(coordinator: Coordinator, changed: ReadonlySet<number>) {
    this.#coordinator = coordinator;
    this.#changed = changed;
  }

  /** `before`: the answer for the last view, if there was one. */
  async of(objectKey: string, streamIds: Uint32Array, before: Superseded | undefined): Promise<Superseded> {
    const changed = this.#changed;
    if (before !== undefined && (changed.size === 0 || !streamIds.some((id) => changed.has(id)))) return before;
    const superseded = new Map([...(before ?? [])].filter(([streamId]) => !changed.has(streamId)));
    for (const run of await this.#coordinator.objectRuns(objectKey)) {
      const { streamId, trackingBytes } = run;
      if (trackingBytes === 0 || (before !== undefined && !changed.has(streamId))) continue;
      if ((await this.#neededOf(streamId)).has(runName(run))) continue;
      superseded.set(streamId, (superseded.get(streamId) ?? 0) + trackingBytes);
    }
    return superseded;
  }

  async #neededOf(streamId: number): Promise<ReadonlySet<string>> {
    const names =
      this.#needed.get(streamId) ?? new Set((await neededTracking(this.#coordinator, streamId)).map(runName));
    // Where every stream has one such run, remembering them would only take memory.
    if (names.size > 1) this.#needed.set(streamId, names);
    return names;
  }
}
