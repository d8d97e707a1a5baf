/** Random series of overlapping, failed and reverted deploys, with idle and busy writers, held against the model. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '../../src/base/random.ts';
import { Signal } from '../../src/base/signal.ts';
import { type OpenOptions, type ReplicaOptions, restore, type Store, verifyBackup } from '../../src/index.ts';
import { filesBelow } from '../golden/fixtures.ts';
import { until } from '../support/child-processes.ts';
import { SEED } from '../support/seed.ts';
import { coded, listing } from '../support/test-store.ts';
import { play, stepsOf } from './model.ts';
import { fenced, HOUR, outage, ROOMY, Scene, ticks } from './scene.ts';

class Fleet {
  live!: Store;
  disk = '';
  /** That the store must have, whichever instance serves it. */
  steps = 0;
  /** Disks whose changes are all in the target. */
  readonly retired: string[] = [];
  readonly scene: Scene;
  readonly random: SeededRandom;
  readonly #options: OpenOptions;
  #disks = 0;

  constructor(scene: Scene, random: SeededRandom, options: OpenOptions) {
    this.scene = scene;
    this.random = random;
    this.#options = options;
  }

  newDisk(): string {
    return `disk-${++this.#disks}`;
  }

  start(disk: string, replica: Partial<ReplicaOptions> = {}): Promise<Store> {
    return this.scene.open(disk, replica, this.#options);
  }

  /** At least two steps, as the first trim changes nothing. */
  async work(store = this.live, isSent = true): Promise<void> {
    await play(store, this.steps, (this.steps += 2 + this.random.below(4)));
    if (this.random.below(3) === 0) await store.flush();
    if (isSent) await store.replicated();
  }

  async retire(): Promise<void> {
    await this.live.close();
    this.retired.push(this.disk);
  }

  async switchTo(disk: string, store?: Store): Promise<void> {
    [this.disk, this.live] = [disk, store ?? (await this.start(disk))];
    assert.equal(await stepsOf(this.live), this.steps);
  }
}

const DEPLOYS: Record<string, (fleet: Fleet) => Promise<void>> = {
  'stop, then start': async (fleet) => {
    await fleet.retire();
    await fleet.switchTo(fleet.newDisk());
  },
  'overlap with a busy writer': async (fleet) => {
    await fleet.work();
    let pauses = 0;
    fleet.scene.onPause = () => (++pauses < 3 ? fleet.work(fleet.live, pauses === 1) : fleet.retire());
    await fleet.switchTo(fleet.newDisk());
    assert.equal(pauses, 3);
  },
  'overlap with an idle writer': async (fleet) => {
    const disk = fleet.newDisk();
    const next = await fleet.start(disk);
    if (fleet.random.below(2) === 0) await fleet.work(next);
    await fleet.retire();
    await fleet.switchTo(disk, next);
  },
  'overlap with a writer that wakes up': async (fleet) => {
    const disk = fleet.newDisk();
    const next = await fleet.start(disk);
    await fleet.work();
    await assert.rejects((await next.stream('cut')).append('refused'), fenced('outdated'));
    await assert.rejects(next.stream('refused'), fenced('outdated'));
    await Promise.all([next.close(), fleet.retire()]);
    await fleet.switchTo(disk);
  },
  'overlap in which both write': async (fleet) => {
    await fleet.work();
    const [{ live: old, disk: oldDisk, steps }, disk] = [fleet, fleet.newDisk()];
    await play(old, steps, steps + 2);
    await fleet.switchTo(disk);
    await fleet.work();
    await assert.rejects(old.replicated(), coded('ERR_MILLRACE_NOT_OWNER'));
    await assert.rejects(old.stream('refused'), fenced('replaced'));
    await old.close();
    const before = listing(fleet.scene.path(oldDisk));
    await assert.rejects(fleet.start(oldDisk), coded('ERR_MILLRACE_NOT_OWNER', 'millrace read'));
    assert.deepEqual(listing(fleet.scene.path(oldDisk)), before);
  },
  'fail beside an idle writer': async (fleet) => {
    const failed = await fleet.start(fleet.newDisk());
    assert.equal(await stepsOf(failed), fleet.steps);
    await failed.close();
  },
  'give up beside a busy writer': async (fleet) => {
    await fleet.work();
    fleet.scene.onPause = () => fleet.work();
    await assert.rejects(fleet.start(fleet.newDisk(), { wait: 500 }), coded('ERR_MILLRACE_LOCKED'));
  },
  'succeed, and lose the target for a while': async (fleet) => {
    await fleet.retire();
    await fleet.switchTo(fleet.newDisk());
    assert.doesNotMatch(fleet.live.metrics(), /^millrace_owner 0/m);
    fleet.scene.steer = outage;
    await fleet.work(fleet.live, false);
    fleet.scene.steer = undefined;
    await fleet.live.replicated();
  },
  'lose objects from the target': async (fleet) => {
    const { scene, random } = fleet;
    await fleet.work();
    // The number of objects depends on timing, and must not change the later deploys.
    const chance = new SeededRandom(random.below(1_000));
    for (const key of filesBelow(scene.target))
      if (/\.(seg|piece)$/.test(key) && chance.below(2) === 0) rmSync(join(scene.target, key));
    if (random.below(2) === 0) await fleet.work();
    // The wall clock stays, because the notes of standbys have the real times of their files.
    scene.skew += HOUR;
    scene.jump -= HOUR;
    await (random.below(2) === 0 ? fleet.work() : fleet.live.replicated());
    assert.equal(await stepsOf(await scene.restored()), fleet.steps);
  },
  'fail after a stop, and restart the old disk': async (fleet) => {
    await fleet.live.close();
    await (await fleet.start(fleet.newDisk())).close();
    await fleet.switchTo(fleet.disk, await fleet.start(fleet.disk, { wait: 0 }));
    assert.doesNotMatch(fleet.live.metrics(), /^millrace_owner 0/m);
  },
  'replace a writer that has sent everything': async (fleet) => {
    await fleet.work();
    const old = fleet.live;
    await ticks(fleet.scene, old);
    fleet.retired.push(fleet.disk);
    await fleet.switchTo(fleet.newDisk());
    await fleet.work();
    await assert.rejects(old.stream('refused'), fenced('replaced', 'Nothing is lost'));
    await old.close();
    assert.equal(old.hasLeftReplicaBehind, false);
  },
  'replace a writer that is still draining': async (fleet) => {
    await fleet.work();
    const old = fleet.live;
    old.replicaControl?.sendEagerly();
    await fleet.work(old, false);
    // The lag also counts the results of upkeep, which are no edits and wait for the interval.
    await until('the point', async () => (await stepsOf(await fleet.scene.restored())) === fleet.steps);
    await fleet.switchTo(fleet.newDisk());
    await fleet.work();
    await old.close();
  },
  'start an earlier point': async (fleet) => {
    await fleet.work();
    const [{ scene, steps }, disk, backup] = [fleet, fleet.newDisk(), fleet.live.stats().replica!.point!];
    await fleet.work();
    await restore(scene.target, { dir: scene.path(disk), backup, sameStore: true });
    await restore(scene.target, { dir: scene.path(`${disk}-copy`), backup });
    const before = listing(scene.path(disk));
    await assert.rejects(scene.open(disk, {}, ROOMY), coded('ERR_MILLRACE_NOT_OWNER', 'new, empty target'));
    await assert.rejects(scene.open(`${disk}-copy`, {}, ROOMY), coded('ERR_MILLRACE_FOREIGN_FILE'));
    assert.deepEqual(listing(scene.path(disk)), before);
    const rewound = await scene.open(disk, { target: scene.path(`${disk}-target`) }, ROOMY);
    assert.equal(await stepsOf(rewound), steps);
    await play(rewound, steps, steps + 2, () => rewound.replicated());
    await rewound.close();
  },
  'refuse to restore': async (fleet) => {
    const refused = fleet.start(fleet.newDisk(), { restoreIfMissing: false });
    await assert.rejects(refused, coded('ERR_MILLRACE_STORE_NOT_FOUND', 'restoreIfMissing'));
  },
  'restart beside a newcomer, with a slow target': async (fleet) => {
    const { scene, disk } = fleet;
    await fleet.work();
    await fleet.live.close();
    const [slow, next] = [await fleet.start(disk), fleet.newDisk()];
    const stream = await slow.stream('cut');
    await fleet.switchTo(next);
    await fleet.work();
    await fleet.retire();
    scene.steer = () => scene.pass(3_000);
    await assert.rejects(stream.append('forked'), fenced('outdated'));
    scene.steer = undefined;
    await slow.close();
    await fleet.switchTo(disk);
  },
  'revert with a slow target': async (fleet) => {
    const [{ scene, disk }, answers] = [fleet, new Signal()];
    await fleet.live.close();
    await fleet.switchTo(fleet.newDisk());
    await fleet.work();
    await fleet.retire();
    scene.steer = () => answers.wait();
    const stale = await fleet.start(disk);
    const refused = assert.rejects((await stale.stream('cut')).append('forked'), fenced('outdated'));
    await Promise.race([refused, sleep(200)]);
    scene.steer = undefined;
    answers.notify();
    await refused;
    await stale.close();
    await fleet.switchTo(disk);
  },
  revert: async (fleet) => {
    await fleet.retire();
    await fleet.switchTo(fleet.retired.splice(fleet.random.below(fleet.retired.length), 1)[0]!);
  },
};

for (const [index, where] of ['its directory', 'a shared location'].entries()) {
  test(`deploys lose nothing that was replicated, and fork no history, with objects in ${where}`, async (t) => {
    const [scene, random] = [new Scene(t), new SeededRandom(SEED + index)];
    const fleet = new Fleet(scene, random, { ...ROOMY, ...(index === 1 && { objects: scene.path('objects') }) });
    t.mock.method(process, 'emitWarning', () => undefined);
    await fleet.switchTo(fleet.newDisk());
    await play(fleet.live, 0, (fleet.steps = 8));
    await fleet.work();
    for (const left = [...Object.keys(DEPLOYS), 'revert', 'revert']; left.length > 0;) {
      const [name = ''] = left.splice(random.below(left.length), 1);
      t.diagnostic(name);
      await DEPLOYS[name]!(fleet);
      scene.onPause = undefined;
      if (random.below(2) === 0) await fleet.work();
    }
    await fleet.work();
    assert.equal(await stepsOf(await scene.restored()), fleet.steps);
    assert.deepEqual((await verifyBackup(scene.target)).problems, []);
  });
}
