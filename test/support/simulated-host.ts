/** Successive processes of one store, on a simulated disk and clock. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { OpenOptions, Store } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { atEnd } from './at-end.ts';

const DIR = '/data/store';

/** So many bytes that LZ4 cannot shrink. */
export const noise = (bytes: number): Buffer => randomBytes(bytes);

export class SimulatedHost {
  readonly disk: SimulatedDisk = new SimulatedDisk({ directories: ['/data'], now: () => this.time.now() });
  readonly time: SimulatedTime = new SimulatedTime();
  readonly #t: TestContext;
  #opened = 0;

  constructor(t: TestContext) {
    this.#t = t;
  }

  async open(options: OpenOptions = {}): Promise<Store> {
    this.#opened += 1;
    const environment = new SimulatedEnvironment({ fileSystem: this.disk, time: this.time, seed: this.#opened });
    const store = await openIn(environment, { dir: DIR, wal: { slots: 2, slotBytes: 1 << 20 }, ...options });
    atEnd(this.#t, () => store.close());
    return store;
  }

  /** Lets time pass in `steps`, and the background work after each. */
  async pass(milliseconds: number, steps = 10): Promise<void> {
    for (let step = 0; step < steps; step += 1) {
      this.time.passAtOnce(milliseconds / steps);
      for (let turn = 0; turn < 100; turn += 1) await nextTurn();
    }
  }

  /** The segment files that hold the text, uncompressed. */
  holding(text: string): string[] {
    return this.#files(join(DIR, 'objects')).filter((path) => Buffer.from(this.disk.contentOf(path)).includes(text));
  }

  holds(text: string): boolean {
    return this.holding(text).length > 0;
  }

  #files(path: string): string[] {
    if (this.disk.statSync(path)?.kind !== 'directory') return [path];
    return this.disk.listSync(path).flatMap((name) => this.#files(join(path, name)));
  }
}
