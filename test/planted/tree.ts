/** A copy of the sources in which one file at a time is wrong. The working tree is never touched. */
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { plant, type PlantedBug } from './bug.ts';

export const ROOT: string = resolve(import.meta.dirname, '../..');
/** Modules are found by their real paths, so whatever imports the engine is copied. */
const COPIED = new Set(['src', 'workers', 'wasm', 'bench', 'test', 'package.json']);
const LINKED = /[\\/](node_modules|fixtures)$/;

function copiedOrLinked(source: string, target: string): boolean {
  if (!LINKED.test(source)) return true;
  symlinkSync(source, target);
  return false;
}

export class ScratchTree {
  readonly root: string;
  /** For what tests leave behind when they are ended early. */
  readonly temporary: string;

  constructor() {
    this.root = mkdtempSync(join(tmpdir(), 'millrace-planted-'));
    // PostgreSQL runs as a user of its own, and has to get at its files.
    chmodSync(this.root, 0o711);
    this.temporary = join(this.root, 'tmp');
    mkdirSync(this.temporary);
    // `dist` is left out, because no bug is planted in the bundle: a test that runs it is red without one.
    for (const name of readdirSync(ROOT).filter((each) => each !== 'dist' && !each.startsWith('.'))) {
      if (COPIED.has(name))
        cpSync(join(ROOT, name), join(this.root, name), { recursive: true, filter: copiedOrLinked });
      else symlinkSync(join(ROOT, name), join(this.root, name));
    }
  }

  /** Plants a bug around `work`. */
  async with<T>(bug: PlantedBug, work: () => Promise<T>): Promise<T> {
    const right = readFileSync(join(ROOT, bug.file), 'utf8');
    writeFileSync(join(this.root, bug.file), plant(right, bug));
    try {
      return await work();
    } finally {
      writeFileSync(join(this.root, bug.file), right);
    }
  }

  remove(): void {
    rmSync(this.root, { recursive: true, force: true });
  }
}
