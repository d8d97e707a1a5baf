/** Key compaction of a stream and of one with ten times the keys: how CPU time grows, and that memory does not. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { MIB } from '../../src/limits/limits.ts';
import { runChild } from '../processes.ts';
import { rotated, spreadOf } from '../statistics.ts';
import type { KeysAnswer, KeysJob } from './keys-child.ts';
import type { Row } from './row.ts';

const GROWTH = 10;
const COST_GROWTH_MAX = 15;
const MEMORY_MAX: number = 64 * MIB;
const TIMEOUT = 15 * 60_000;

/** `keys` is the size of the larger stream. Times and their ratio are medians, memory is the most of any round. */
export async function keyRows(dir: string, keys: number, rounds: number): Promise<Row[]> {
  const fewer = Math.ceil(keys / GROWTH);
  for (const count of [fewer, keys]) await child({ action: 'fill', dir: join(dir, String(count)), keys: count });
  const small: KeysAnswer[] = [];
  const large: KeysAnswer[] = [];
  const ratios: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    for (const side of rotated([small, large], round + 1))
      side.push(await compactCopy(dir, side === small ? fewer : keys));
    ratios.push(large[round]!.cpuSeconds / small[round]!.cpuSeconds);
  }
  rmSync(dir, { recursive: true, force: true });
  const what = `key compaction: CPU time for ${GROWTH} times the keys`;
  const target = { bound: 'at most', limit: COST_GROWTH_MAX } as const;
  return [
    ...rowsOf(fewer, small),
    ...rowsOf(keys, large),
    { what, value: spreadOf(ratios).median, range: spreadOf(ratios), unit: 'times', target },
  ];
}

async function compactCopy(dir: string, keys: number): Promise<KeysAnswer> {
  const copy = join(dir, 'copy');
  cpSync(join(dir, String(keys)), copy, { recursive: true });
  const found = (await child({ action: 'compact', dir: copy, keys })) as KeysAnswer;
  rmSync(copy, { recursive: true, force: true });
  return found;
}

function child(job: KeysJob): Promise<unknown> {
  return runChild('objects/keys-child.js', job, { timeout: TIMEOUT });
}

function rowsOf(keys: number, rounds: readonly KeysAnswer[]): Row[] {
  const name = `key compaction of ${keys.toLocaleString('en-US')} keys`;
  return [
    { what: `${name}: CPU time`, value: spreadOf(rounds.map(({ cpuSeconds }) => cpuSeconds)).median, unit: 'seconds' },
    {
      what: `${name}: memory growth`,
      value: spreadOf(rounds.map(({ memoryBytes }) => memoryBytes)).max,
      unit: 'bytes',
      target: { bound: 'at most', limit: MEMORY_MAX },
    },
  ];
}
