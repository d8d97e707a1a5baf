/**
 * Warms memory for every side alike. On virtual machines, memory that nobody has touched lately is not backed by the
 * host: its first touch costs 2 to 3 times what a copy costs, and whoever runs first pays for all. A file as large as
 * the free memory fills the page cache; from then on every new page, of whichever side, was in use before.
 */
import { closeSync, fdatasyncSync, openSync, readFileSync, readSync, statfsSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { GIB, MIB } from '../src/limits/limits.ts';

const PIECE_BYTES = 8 * MIB;
/** Between two looks at how much is free. */
const STEP_BYTES: number = GIB;
/** So much may stay free: it is less than one workload uses. */
const FREE_BYTES: number = GIB / 2;
/** The ballast leaves this share of the disk's free space. */
const DISK_SHARE_MAX = 0.5;

export class Ballast {
  readonly #path: string;
  readonly #maxBytes: number;
  readonly #piece: Buffer = Buffer.alloc(PIECE_BYTES, 0x5a);
  #bytes = 0;
  /** Where reading goes on: what was read longest ago is what the system dropped since. */
  #next = 0;

  /** `maxBytes` 0 makes a ballast that does nothing. */
  constructor(dir: string, maxBytes: number) {
    this.#path = join(dir, 'ballast');
    this.#maxBytes = maxBytes;
  }

  /** Fills free memory: the first time by a file that grows, then by reading what is missing of it. */
  async fill(): Promise<void> {
    if (this.#maxBytes === 0 || freeMemory() <= FREE_BYTES) return;
    const file = openSync(this.#path, 'a+');
    try {
      if (this.#bytes === 0) await this.#grow(file);
      else await this.#read(file);
    } finally {
      closeSync(file);
    }
  }

  async #read(file: number): Promise<void> {
    const pieces = this.#bytes / PIECE_BYTES;
    await untilFull(pieces, () => {
      readSync(file, this.#piece, 0, PIECE_BYTES, this.#next);
      this.#next = (this.#next + PIECE_BYTES) % this.#bytes;
    });
  }

  async #grow(file: number): Promise<void> {
    const { bavail, bsize } = statfsSync(dirname(this.#path));
    const room = Math.min(this.#maxBytes, bavail * bsize * DISK_SHARE_MAX);
    await untilFull(Math.floor(room / PIECE_BYTES), () => {
      this.#bytes += writeSync(file, this.#piece);
      // Written back now, it cannot be written back while something is measured.
      if (this.#bytes % STEP_BYTES === 0) fdatasyncSync(file);
    });
    fdatasyncSync(file);
  }
}

/**
 * Takes up to so many pieces, until hardly any memory is free, or as much as before: some systems drop what nobody used
 * for long, and keep more free than they need to.
 */
async function untilFull(pieces: number, take: () => void): Promise<void> {
  let free = freeMemory();
  for (let taken = 1; taken <= pieces; taken += 1) {
    take();
    // Whoever breaks it off is heard.
    await nextTurn();
    if ((taken * PIECE_BYTES) % STEP_BYTES !== 0) continue;
    const left = freeMemory();
    if (left <= FREE_BYTES || left > free - STEP_BYTES / 2) return;
    free = left;
  }
}

/** Memory that holds nothing at all; 0 where the system does not tell. */
function freeMemory(): number {
  try {
    const match = /^MemFree:\s+(\d+) kB/m.exec(readFileSync('/proc/meminfo', 'utf8'));
    return match === null ? 0 : Number(match[1]) * 1_024;
  } catch {
    return 0;
  }
}
