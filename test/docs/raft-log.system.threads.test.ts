/** The example of the Raft guide as a follower of simulated leaders, against a log in an array. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { SeededRandom } from '../../src/base/random.ts';
import type { Store } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { randomSurvival } from '../../src/testing/disk/power-loss.ts';
import { type DiskSnapshot, SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { SEED } from '../support/seed.ts';

const HISTORIES = 20;
const STEPS = 120;

interface Entry {
  readonly term: number;
  readonly command: string;
}

interface Recipe {
  readonly store: Store;
  appendEntries(previousIndex: number, previousTerm: number, entries: readonly Entry[]): Promise<boolean>;
  saveSnapshot(index: number, term: number): Promise<void>;
  entryAt(index: number): Promise<Entry | undefined>;
  saveHardState(state: object): Promise<unknown>;
  loadHardState(): Promise<{ readonly term: number }>;
  snapshotIndex(): number;
}

/** What a follower holds. `log` includes the entries that the snapshot replaces. */
interface Held {
  readonly snapshotIndex: number;
  readonly log: readonly Entry[];
}

const { openRaftLog } = (await import(import.meta.resolve('../../examples/raft-log.js'))) as {
  openRaftLog: (store: Store, group: string) => Promise<Omit<Recipe, 'store'>>;
};

async function runRecipe(open: () => Promise<Store>): Promise<Recipe> {
  const store = await open();
  return { store, ...(await openRaftLog(store, 'group-1')) };
}

const termAt = (log: readonly Entry[], index: number): number | undefined => (index === 0 ? 0 : log[index - 1]?.term);

class Cluster {
  readonly #random: SeededRandom;
  /** Of every leader so far; the last one leads. */
  readonly #logs: Entry[][] = [[]];
  #commitIndex = 0;
  #held: Held = { snapshotIndex: 0, log: [] };
  #disk = new SimulatedDisk();
  #environment!: SimulatedEnvironment;
  #follower!: Recipe;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  async play(): Promise<void> {
    await this.#start();
    await this.#follower.saveHardState({ term: 1 });
    for (let step = 0; step < STEPS; step += 1) {
      const choice = this.#upTo(19);
      if (choice < 4) this.#propose();
      else if (choice < 6) await this.#elect();
      else if (choice < 8) this.#commit();
      else if (choice < 10) await this.#snapshot();
      else if (choice < 11) await this.#restart();
      else await this.#send(Math.max(0, this.#leader.length - this.#upTo(8)), this.#upTo(6));
    }
    // As Raft prescribes, the leader steps back until the follower accepts.
    this.#propose();
    let previous = this.#leader.length;
    while (!(await this.#send(previous, Infinity, false))) previous -= 1;
    assert.deepEqual((await this.#read()).log, this.#leader);
    await this.#follower.store.close();
    this.#environment.dispose();
  }

  get #leader(): Entry[] {
    return this.#logs.at(-1) ?? [];
  }

  #upTo(most: number): number {
    return this.#random.uint32() % (most + 1);
  }

  #propose(): void {
    const term = this.#logs.length;
    for (let left = this.#upTo(3); left >= 0; left -= 1)
      this.#leader.push({ term, command: `${this.#random.uint32()}` });
  }

  #commit(): void {
    this.#commitIndex += this.#upTo(this.#leader.length - this.#commitIndex);
  }

  /** The winner has every committed entry, and some more of any earlier leader. */
  async #elect(): Promise<void> {
    const index = this.#commitIndex;
    const eligible = this.#logs.filter((log) => termAt(log, index) === termAt(this.#leader, index));
    const log = eligible[this.#upTo(eligible.length - 1)] ?? [];
    this.#logs.push(log.slice(0, index + this.#upTo(log.length - index)));
    this.#propose();
    await this.#follower.saveHardState({ term: this.#logs.length });
  }

  /** Any part of the leader's log can arrive at any time, which covers late and repeated messages. */
  async #send(previous: number, count: number, mayCrash = true): Promise<boolean> {
    const before = this.#held;
    const entries = this.#leader.slice(previous, previous + count);
    const previousTerm = termAt(this.#leader, previous) ?? 0;
    const matches = termAt(before.log, previous) === previousTerm;
    const differs = matches ? entries.findIndex(({ term }, at) => before.log[previous + at]?.term !== term) : -1;
    const logs = differs < 0 ? [] : [previous + differs, previous + count].map((end) => this.#leader.slice(0, end));
    const states = logs.map((log) => ({ ...before, log }));
    await this.#handle(states, mayCrash, async () => {
      assert.equal(await this.#follower.appendEntries(previous, previousTerm, entries), matches);
    });
    return matches;
  }

  async #snapshot(): Promise<void> {
    const index = Math.max(0, this.#commitIndex - this.#upTo(2));
    const term = termAt(this.#leader, index) ?? 0;
    const { log, snapshotIndex } = this.#held;
    const after = { snapshotIndex: index, log: termAt(log, index) === term ? log : this.#leader.slice(0, index) };
    await this.#handle(index > snapshotIndex ? [after] : [], true, () => this.#follower.saveSnapshot(index, term));
  }

  /** `states`: those that the call passes through. A power loss during the call may leave any of them. */
  async #handle(states: readonly Held[], mayCrash: boolean, call: () => Promise<void>): Promise<void> {
    const disk = this.#disk;
    const moments: DiskSnapshot[] = [];
    if (mayCrash && this.#upTo(3) === 0) disk.onStep = () => moments.push(disk.snapshot());
    await call();
    disk.onStep = undefined;
    const moment = moments[this.#upTo(Math.max(0, moments.length - 1))];
    if (moment !== undefined) await this.#losePower(moment);
    const allowed = [this.#held, ...states].slice(moment === undefined ? -1 : 0);
    const found = await this.#read();
    this.#held = allowed.find((state) => isDeepStrictEqual(state, found)) ?? allowed.at(-1) ?? found;
    assert.deepEqual(found, this.#held);
  }

  async #restart(): Promise<void> {
    if (this.#upTo(1) === 0) await this.#follower.store.close();
    await this.#losePower(this.#disk.snapshot());
    assert.deepEqual(await this.#read(), this.#held);
    assert.equal((await this.#follower.loadHardState()).term, this.#logs.length);
  }

  async #losePower(moment: DiskSnapshot): Promise<void> {
    this.#disk.disconnect();
    this.#environment.dispose();
    this.#disk = SimulatedDisk.afterPowerLoss(moment, randomSurvival(this.#random));
    await this.#start();
  }

  async #start(): Promise<void> {
    this.#environment = new SimulatedEnvironment({ fileSystem: this.#disk, seed: this.#random.uint32() });
    const options = { dir: '/raft', wal: { slots: 3, slotBytes: 65_536 } };
    this.#follower = await runRecipe(() => openIn(this.#environment, options));
  }

  async #read(): Promise<Held> {
    const snapshotIndex = this.#follower.snapshotIndex();
    const log = this.#leader.slice(0, snapshotIndex);
    for (;;) {
      const entry = await this.#follower.entryAt(log.length + 1);
      if (entry === undefined) return { snapshotIndex, log };
      log.push(entry);
    }
  }
}

test("the Raft guide's follower keeps its leader's log through conflicts, snapshots and power losses", async () => {
  for (let history = 0; history < HISTORIES; history += 1) await new Cluster(SEED * HISTORIES + history).play();
});
