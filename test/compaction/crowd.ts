/** Many streams that are written side by side. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { StreamConfig } from '../../src/record/stream-config.ts';
import { type Part, plain, type SeenRecord, World } from './world.ts';

export type PartOf = (streamId: number) => Omit<Part, 'streamId'> | undefined;

export class Crowd {
  readonly world: World;
  readonly ids: readonly number[];

  private constructor(world: World, ids: readonly number[]) {
    this.world = world;
    this.ids = ids;
  }

  static async of(streams: number, config: Partial<StreamConfig> = {}): Promise<Crowd> {
    const world = await World.open();
    const ids = await Promise.all(Array.from({ length: streams }, (_, index) => world.stream(`s${index}`, config)));
    return new Crowd(world, ids);
  }

  /** Commits `count` objects, each with a run of every stream for which `partOf` has one. */
  async flush(count: number, partOf: PartOf = () => ({ records: plain(1) })): Promise<void> {
    for (let flush = 0; flush < count; flush += 1) {
      const parts = this.ids.flatMap((streamId) => {
        const part = partOf(streamId);
        return part === undefined ? [] : [{ streamId, ...part }];
      });
      if (parts.length > 0) await this.world.append(...parts);
    }
  }

  async runs(): Promise<number> {
    return (await this.world.coordinator.stats()).runs;
  }

  async read(): Promise<SeenRecord[][]> {
    const all: SeenRecord[][] = [];
    for (const id of this.ids) all.push(await this.world.read(id));
    return all;
  }

  /** Lets background work go on while the clock stands still. */
  async until(isDone: () => Promise<boolean>): Promise<void> {
    for (let turn = 0; !(await isDone()); turn += 1) {
      assert.ok(turn < 100_000, 'it never happened');
      await nextTurn();
    }
  }
}
