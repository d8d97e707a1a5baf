/** The CPU time of stores that live only for one append. Runs in the child. */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Values } from '../../workload.ts';
import type { FootprintJob } from './job.ts';
import { load } from './engines.ts';

const PRINT_USAGE = 'data:text/javascript,process.on("exit",()=>console.log(JSON.stringify(process.cpuUsage())))';

/** The first store warms the process up, and `count` more are measured. */
export async function storesInTurn({ engine, dir, count, step }: FootprintJob, value: Buffer): Promise<Values> {
  process.env['TMPDIR'] = dir;
  const open = await load(step === 'temporary' ? { ...engine, options: { dir: undefined, temporary: true } } : engine);
  const [first, ...dirs] = Array.from({ length: 1 + count }, (_, index) => join(dir, String(index)));
  for (const path of [first!, ...dirs]) mkdirSync(path);
  const use = async (path: string): Promise<void> => {
    const store = await open(path);
    await store.append(['orders'], value);
    await store.close();
  };
  await use(first!);
  const before = process.cpuUsage();
  for (const path of dirs) await use(path);
  return { cpu: millisecondsOf(process.cpuUsage(before)) / count };
}

/** The whole process of the second of two commands. The first warms the caches up. */
export function ingestLine({ engine, dir }: FootprintJob, value: Buffer): Values {
  const command = ['--import', PRINT_USAGE, fileURLToPath(new URL('cli.js', engine.entry)), 'ingest'];
  // With extra certificates, Node parses all its own as it starts.
  const env = { ...process.env, TMPDIR: dir, NODE_EXTRA_CA_CERTS: undefined };
  const ingest = (name: string): string =>
    execFileSync(process.execPath, [...command, join(dir, name), 'orders'], { env, input: value, encoding: 'utf8' });
  ingest('first');
  const usage = JSON.parse(ingest('second').trim().split('\n').at(-1)!) as NodeJS.CpuUsage;
  return { cpu: millisecondsOf(usage) };
}

function millisecondsOf({ user, system }: NodeJS.CpuUsage): number {
  return (user + system) / 1_000;
}
