/** Kills a writer at random, deletes its directory, and holds what comes back against the model. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { SeededRandom } from '../../src/base/random.ts';
import { backups, type BackupTarget, restore } from '../../src/index.ts';
import { s3, type S3Options } from '../../src/s3.ts';
import { shortOrLong } from '../support/length.ts';
import type { StoreFolder } from '../support/test-store.ts';
import { stepsOf } from './model.ts';

/** Every fourth writer is killed while it opens, and every third leaves its directory to the next. */
export async function loseDisks(
  folder: StoreFolder,
  target: string | S3Options,
  rounds: number,
  seed: number,
): Promise<void> {
  const random = new SeededRandom(seed);
  const place = typeof target === 'string' ? target : s3(target);
  let [replicated, acknowledged] = [0, 0];
  const check = (steps: number): void =>
    // The step under way may have become durable, and the first trim changes nothing.
    assert.ok(steps >= replicated && steps <= acknowledged + 2, `${replicated} <= ${steps} <= ${acknowledged}`);
  for (let round = 1; round <= rounds; round += 1) {
    const args = [join(import.meta.dirname, 'writer-process.ts'), JSON.stringify({ dir: folder.dir, target })];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const [ended, errors] = [once(child, 'close'), child.stderr.toArray()];
    const [pause = 0, lines = 0] = random.bytes(2);
    const isEarly = round % 4 === 0;
    let left = isEarly ? 1 : 80 + shortOrLong(lines % 32, lines);
    try {
      for await (const line of createInterface(child.stdout)) {
        const [what, steps] = [line.split(' ')[0], Number(line.split(' ')[1])];
        if (what === 'opened') check(steps);
        if (what === 'opened' || what === 'acknowledged') acknowledged = steps;
        if (what === 'replicated') replicated = Math.max(replicated, steps);
        if (--left === 0) setTimeout(() => child.kill('SIGKILL'), isEarly ? 5 * pause : pause);
      }
    } finally {
      child.kill('SIGKILL');
    }
    assert.deepEqual(await ended, [null, 'SIGKILL'], (await errors).join(''));
    if (round % 3 !== 0) rmSync(folder.dir, { recursive: true, force: true });
    if (round % 5 === 0 || round === rounds) check(await restoreAll(folder, place));
  }
  assert.ok((await backups(place))[0]!.backup > 1, 'points were pruned');
}

/** Returns the steps of the latest point. */
async function restoreAll(folder: StoreFolder, target: BackupTarget): Promise<number> {
  const dir = join(folder.parent, 'point');
  let steps = 0;
  for (const { backup } of await backups(target)) {
    await restore(target, { dir, backup });
    const store = await folder.open({ dir, wal: {}, compaction: false });
    const before = steps;
    steps = await stepsOf(store);
    assert.ok(steps >= before, `point ${backup} goes back`);
    await store.close();
    rmSync(dir, { recursive: true });
  }
  return steps;
}
