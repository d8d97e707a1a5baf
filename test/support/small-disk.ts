/** A simulated disk that is full at some point, and the system of a store that keeps a reserve on it. */
import { alignUp, PAGE_BYTES } from '../../src/base/bytes.ts';
import type { StoreEnvironment } from '../../src/store/config/environment.ts';
import { keepReserve } from '../../src/store/directory/reserve-file.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';

export class SmallDisk {
  readonly time: SimulatedTime = new SimulatedTime();
  readonly disk: SimulatedDisk = new SimulatedDisk({ now: () => this.time.now() });
  capacity: number;
  #processes = 0;

  constructor(capacity: number) {
    this.capacity = capacity;
    this.disk.onCall = ({ operation, path, position = 0, length = 0 }) => {
      if (operation !== 'write') return undefined;
      const growth = alignUp(position + length, PAGE_BYTES) - this.usedBytes(path);
      return growth > 0 && growth > this.freeBytes() ? { error: 'ENOSPC' } : undefined;
    };
  }

  /** Of a file, or of all below a directory, in whole pages. */
  usedBytes(path: string): number {
    const stat = this.disk.statSync(path);
    if (stat?.kind !== 'directory') return alignUp(stat?.size ?? 0, PAGE_BYTES);
    return this.disk.listSync(path).reduce((sum, name) => sum + this.usedBytes(`${path}/${name}`), 0);
  }

  freeBytes(): number {
    return this.capacity - this.usedBytes('/');
  }

  /** Another program takes all that is free. */
  fill(): void {
    this.capacity = this.usedBytes('/');
  }

  /** Of a new process. `isQuota`: only a failed write tells that there is no room. */
  environment(isQuota = false): StoreEnvironment {
    this.#processes += 1;
    return Object.assign(new SimulatedEnvironment({ fileSystem: this.disk, time: this.time, seed: this.#processes }), {
      keepReserve: (directory: string) => keepReserve(this.disk, directory),
      freeBytes: () => (isQuota ? Infinity : this.freeBytes()),
    });
  }
}
