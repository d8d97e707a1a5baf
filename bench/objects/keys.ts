/** Key compaction of a stream and of one with ten times the keys: how CPU time grows, and that memory does not. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { MIB } from '../../src/limits/limits.ts';
import { atMost, type Row } from '../output.ts';
import { runChild } from '../processes.ts';
import { column, inRounds } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import type { KeysAnswer, KeysJob } from './keys-child.ts';

const GROWTH = 10;
const COST_GROWTH_MAX = 15;
const MEMORY_MAX: number = 64 * MIB;
const TIMEOUT = 15 * 60_000;

/** `keys` is the size of the larger stream. Memory is the most of any round. */
export async function keyRows(dir: string, keys: number, rounds: number): Promise<Row[]> {
  const streams = [
    { dir: join(dir, 'small'), keys: Math.ceil(keys / GROWTH) },
    { dir: join(dir, 'large'), keys },
  ] as const;
  for (const stream of streams) await child({ action: 'fill', ...stream });
  const samples = await inRounds(streams, rounds, (stream) =>
    inScratch(dir, (copy) => {
      cpSync(stream.dir, copy, { recursive: true });
      return child({ action: 'compact', dir: copy, keys: stream.keys });
    }),
  );
  const nameOf = (count: number): string => `key compaction of ${count.toLocaleString('en-US')} keys`;
  return [
    {
      what: `${nameOf(keys)}: CPU time, against a tenth of them`,
      unit: 'seconds',
      value: column(samples[1], 'cpuSeconds'),
      baseline: column(samples[0], 'cpuSeconds'),
      target: atMost(COST_GROWTH_MAX),
    },
    ...streams.map((stream, index): Row => {
      const value = Math.max(...column(samples[index]!, 'memoryBytes'));
      return { what: `${nameOf(stream.keys)}: memory growth`, unit: 'bytes', value, target: atMost(MEMORY_MAX) };
    }),
  ];
}

function child(job: KeysJob): Promise<KeysAnswer> {
  return runChild('objects/keys-child.js', job, { timeout: TIMEOUT });
}
