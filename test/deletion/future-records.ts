/** Records that age from when they were stored, because they are stamped before 1973 or ahead of the clock. */
import assert from 'node:assert/strict';
import type { Store, Stream } from '../../src/index.ts';
import { texts } from '../support/test-store.ts';
import { DAY, HOUR, YEAR } from './history.ts';
import { Machine } from './machine.ts';
import type { Backend } from './run.ts';

const MAX_AGE = 4 * DAY;
const RING = { slots: 2, slotBytes: 64 * 1024 };

class Scene {
  readonly machine: Machine;
  readonly #hasWal: boolean;
  store!: Store;
  stream!: Stream;

  constructor({ hasWal, connect }: Backend) {
    this.machine = new Machine(connect);
    this.#hasWal = hasWal;
  }

  async open(): Promise<void> {
    this.store = await this.machine.open(this.#hasWal ? { wal: RING } : { wal: false, diskless: RING });
    this.stream = await this.machine.finish(this.store.stream('s', { ifNew: { retention: { maxAge: MAX_AGE } } }));
  }

  /** `jump`: of the clock alone. */
  async reopen(downtime: number, jump = 0): Promise<void> {
    const { machine } = this;
    await machine.finish(this.store.close());
    machine.kill();
    machine.time.passAtOnce(downtime);
    machine.time.jump(machine.time.now() + jump);
    await this.open();
  }

  async append(value: string, skew: number): Promise<void> {
    await this.machine.finish(this.stream.append(value, { timestamp: this.machine.time.now() + skew }));
  }

  async flush(): Promise<void> {
    await this.machine.finish(this.store.flush());
  }

  /** Applies retention before and after a merge, and returns what is left. */
  async left(): Promise<(string | undefined)[]> {
    await this.flush();
    await this.machine.finish(this.store.compact({ force: true }));
    await this.machine.finish(this.store.compact());
    return this.machine.finish(texts(this.stream.read()));
  }
}

const SCENES: Record<string, (scene: Scene) => Promise<void>> = {
  'a backdated append under a clock that is behind expires no fresh record': async (scene) => {
    await scene.append('fresh', 0);
    await scene.reopen(0, -2 * DAY);
    await scene.append('late', -40 * DAY);
    assert.deepEqual(await scene.left(), ['fresh', 'late']);
    await scene.reopen(HOUR, 2 * DAY);
    assert.deepEqual(await scene.left(), ['fresh', 'late']);
  },
  'future records in the run of an expired one stay until they are stored for maxAge': async (scene) => {
    const { stream, machine } = scene;
    const skews = { old: -YEAR, ahead: YEAR, late: -YEAR, last: YEAR };
    const records = Object.entries(skews).map(([value, skew]) => ({ value, timestamp: machine.time.now() + skew }));
    await machine.finish(stream.appendMany(records));
    assert.deepEqual(await scene.left(), ['ahead', 'late', 'last']);
    await scene.reopen(MAX_AGE - HOUR);
    assert.deepEqual(await scene.left(), ['ahead', 'late', 'last']);
    await scene.reopen(2 * HOUR);
    assert.deepEqual(await scene.left(), ['last']);
  },
  'daily merges and restarts do not keep a future record from ageing, and no consumer shows': async (scene) => {
    await scene.append('ahead', YEAR);
    await scene.flush();
    await scene.append('late', -YEAR);
    for (let day = 0; day <= 5; day += 1) {
      await scene.append('next', day === 2 ? YEAR : -YEAR);
      const left = await scene.left();
      // The second future record is too young to go with the first.
      assert.equal(left.length, day < 4 ? day + 3 : day - 1, `day ${day}`);
      assert.deepEqual(await scene.machine.finish(scene.stream.offsets()), []);
      await scene.reopen(DAY + HOUR);
    }
  },
  'future records that are merged before anything expires age from when each was stored': async (scene) => {
    for (const round of [1, 2]) {
      await scene.append(`ahead ${round}`, YEAR);
      await scene.flush();
      await scene.append(`behind ${round}`, -2 * HOUR);
      await scene.flush();
      await scene.reopen(DAY);
      await scene.left();
    }
    await scene.reopen(MAX_AGE - 2 * DAY - HOUR);
    assert.equal((await scene.left()).length, 4);
    await scene.reopen(2 * HOUR);
    assert.deepEqual(await scene.left(), ['ahead 2', 'behind 2']);
    await scene.reopen(DAY - 2 * HOUR);
    assert.deepEqual(await scene.left(), ['ahead 2', 'behind 2']);
    await scene.reopen(2 * HOUR);
    assert.deepEqual(await scene.left(), []);
  },
  'early records age from when each was stored, through merges and restarts': async (scene) => {
    const times = [-YEAR, 0, 21 * DAY, Math.floor(scene.machine.time.now() / 1_000)];
    for (let day = 0; day < 8; day += 1) {
      if (day < times.length) await scene.append(String(day), times[day]! - scene.machine.time.now());
      const kept = ['0', '1', '2', '3'].slice(Math.max(0, day - 3), day + 1);
      assert.deepEqual(await scene.left(), kept, `day ${day}`);
      await scene.reopen(DAY + HOUR);
    }
  },
  'an early record in the run of expired ones holds up only those behind it': async (scene) => {
    const { stream, machine } = scene;
    const times = { old: machine.time.now() - YEAR, early: DAY, late: machine.time.now() - YEAR };
    await machine.finish(stream.appendMany(Object.entries(times).map(([value, timestamp]) => ({ value, timestamp }))));
    assert.deepEqual(await scene.left(), ['early', 'late']);
    await scene.reopen(MAX_AGE - HOUR);
    assert.deepEqual(await scene.left(), ['early', 'late']);
    await scene.reopen(2 * HOUR);
    assert.deepEqual(await scene.left(), []);
  },
  'a future record that replaces a truncated one does not inherit its age': async (scene) => {
    const appendBoth = async (): Promise<void> => {
      await scene.append('ahead', YEAR);
      await scene.append('late', -YEAR);
      assert.deepEqual(await scene.left(), ['ahead', 'late']);
    };
    await appendBoth();
    await scene.reopen(MAX_AGE - HOUR);
    await scene.machine.finish(scene.stream.truncate({ after: -1 }));
    await appendBoth();
    await scene.reopen(2 * HOUR);
    assert.deepEqual(await scene.left(), ['ahead', 'late']);
  },
};

/** The tests, by name. Each needs a store of its own. */
export function futureRecordTests(hasWal: boolean): [string, (connect?: Backend['connect']) => Promise<void>][] {
  const scenes = Object.entries(SCENES).filter(([name]) => hasWal || !name.includes('truncated'));
  return scenes.map(([name, play]) => [
    name,
    async (connect) => {
      const scene = new Scene({ hasWal, ...(connect && { connect }) });
      try {
        await scene.open();
        await play(scene);
        await scene.machine.finish(scene.store.close());
      } finally {
        scene.machine.kill();
      }
    },
  ]);
}
