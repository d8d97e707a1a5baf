/** Successive simulated processes of a local or a shared store, which can be killed at any moment. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SeededRandom } from '../../src/base/random.ts';
import { openEmbeddedCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import type { OpenOptions, Store } from '../../src/index.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { type Coordinator, coordinatorBehind, openIn, randomSurvival } from '../../src/testing/index.ts';
import { SimulatedDisk, SimulatedEnvironment, SimulatedTime, UnreliableService } from '../../src/testing/index.ts';
import { putObject } from '../../src/testing/index.ts';
import { asShared } from '../../src/testing/memory-coordinator.ts';
import { atEnd } from '../support/at-end.ts';

export const MODES = ['local', 'shared'] as const;
export type Mode = (typeof MODES)[number];

/** So small that a save often takes several batches. */
const RING = { slots: 2, slotBytes: 64 * 1024 };
/** Simulated milliseconds in a turn of the event loop, and until a wait counts as a hang. */
const TICK = 4;
const HANG = 600_000;

/** All that is stored at one moment, as in a volume snapshot or a dump. */
export interface Image {
  readonly disk: SimulatedDisk;
  readonly objects: MemoryObjectStore;
}

export interface SimulatedProcess {
  readonly store: Store;
  readonly environment: SimulatedEnvironment;
  /** Its way to the coordinator of a shared store. */
  readonly service: UnreliableService;
  isDead: boolean;
  /** None of its timers fires for so long, as with a blocked event loop. */
  stall(milliseconds: number): Promise<void>;
  /** A shared store keeps nothing on the machine that loses power. */
  kill(losesPower?: boolean): void;
}

function stallable(timers: SimulatedEnvironment['timers'], time: SimulatedTime): SimulatedProcess['stall'] {
  const [after, sleep] = [timers.after.bind(timers), timers.sleep.bind(timers)];
  let stalled: Promise<void> | undefined;
  timers.sleep = (...given) => sleep(...given).then(() => stalled);
  timers.after = (milliseconds, action) => {
    let isCancelled = false;
    const cancel = after(milliseconds, () => {
      if (stalled === undefined) action();
      else void stalled.then(() => isCancelled || action());
    });
    return () => {
      isCancelled = true;
      cancel();
    };
  };
  return (milliseconds) => (stalled = time.sleep(milliseconds).then(() => (stalled = undefined)));
}

export class Machine {
  readonly time = new SimulatedTime();
  readonly random: SeededRandom;
  /** Of the local store, or of the shared store's coordinator. */
  disk = new SimulatedDisk();
  readonly #mode: Mode;
  #objects = new MemoryObjectStore(this.time);
  readonly #kills: (() => void)[] = [];
  #coordinator: Promise<Coordinator> | undefined;

  constructor(t: TestContext, mode: Mode, seed: number) {
    atEnd(t, () => this.halt());
    this.#mode = mode;
    this.random = new SeededRandom(seed);
  }

  async boot(interval = 5, ring = RING): Promise<SimulatedProcess> {
    const { time, random } = this;
    const isLocal = this.#mode === 'local';
    const fileSystem = isLocal ? this.disk : new SimulatedDisk();
    const objects = this.#objects;
    const openObjects = () => Promise.resolve(objects);
    const environment = new SimulatedEnvironment({ fileSystem, time, seed: random.uint32(), openObjects });
    const stall = stallable(environment.timers, time);
    const service = new UnreliableService(random, {});
    const shared: OpenOptions = {
      wal: false,
      diskless: { ...ring, interval },
      objects: { descriptor: { module: 'simulated:objects', options: {} }, open: openObjects },
      coordinator: { open: async () => coordinatorBehind(await this.#openCoordinator(), service) },
    };
    const store = await this.finish(openIn(environment, isLocal ? { dir: '/store', wal: ring } : shared));
    const kill = (losesPower = false): void => {
      if (booted.isDead) return;
      booted.isDead = true;
      if (isLocal && losesPower)
        this.disk = SimulatedDisk.afterPowerLoss(fileSystem.snapshot(), randomSurvival(random));
      else if (isLocal) this.disk = fileSystem.copy();
      // What it still does fails, and nobody would hear of that.
      store.on('error', () => undefined);
      fileSystem.disconnect();
      service.cut();
      environment.timers.end();
      // Its followers would keep the real process alive.
      setImmediate(() => void store.close().catch(() => undefined));
    };
    const booted = { store, environment, service, isDead: false, stall, kill };
    this.#kills.push(kill);
    return booted;
  }

  /** Kills its processes, and lets go of their stores. A test holds on to each of its machines until it ends. */
  halt(): void {
    for (const kill of this.#kills.splice(0)) kill();
  }

  async image(): Promise<Image> {
    const image = { disk: this.disk.copy(), objects: new MemoryObjectStore(this.time) };
    for await (const { key, bytes } of this.#objects.list())
      await putObject(image.objects, key, await this.#objects.read(key, 0, bytes));
    return image;
  }

  /** Once its processes are dead. */
  restore({ disk, objects }: Image): void {
    this.disk = disk;
    this.#objects = objects;
    this.#coordinator = undefined;
  }

  /** Lets time pass until the work has ended. */
  async finish<T>(work: Promise<T>): Promise<T> {
    await this.race(work, { isDead: false });
    return work;
  }

  /** The same, unless its process dies first. */
  async race<T>(work: Promise<T>, owner: { readonly isDead: boolean }): Promise<T | undefined> {
    let hasEnded = false;
    void Promise.allSettled([work]).then(() => (hasEnded = true));
    for (let waited = 0; waited < HANG; waited += TICK) {
      await nextTurn();
      if (owner.isDead) return undefined;
      if (hasEnded) return work;
      this.time.advance(TICK);
    }
    return assert.fail('the work hangs');
  }

  #openCoordinator(): Promise<Coordinator> {
    const place = { fileSystem: this.disk, directory: '/manifest', storeId: new Uint8Array(16).fill(1) };
    return (this.#coordinator ??= openEmbeddedCoordinator({ ...place, clock: this.time, random: this.random }).then(
      asShared,
    ));
  }
}
