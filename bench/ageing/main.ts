/** `npm run bench:ageing`: whether a store of many small streams slows as it grows old, beside SQLite. */
import { rmSync, writeFileSync } from 'node:fs';
import { machineFacts, machineText, requireDisk } from '../../src/products/command/machine.ts';
import { makeDirectory } from '../options.ts';
import { ensurePackages } from '../peers/packages.ts';
import { makeScratch } from '../scratch.ts';
import { rotated } from '../statistics.ts';
import { measure } from './measure.ts';
import { type AgeingOptions, HELP, parseAgeingOptions } from './options.ts';
import { ageingText, medianOf } from './output.ts';
import type { Result } from './scenario.ts';

async function run(options: AgeingOptions): Promise<void> {
  const { engines, shape, streams, perRound, json } = options;
  requireDisk(makeDirectory(options.dir));
  if (engines.includes('sqlite')) ensurePackages();
  const machine = machineFacts(options.dir);
  const stores = engines.flatMap((engine) =>
    (engine === 'sqlite' ? options.readings.slice(-1) : options.readings).map((readings) => {
      return { engine, readings, taken: [] as Result[] };
    }),
  );
  for (let sample = 1; sample <= options.samples; sample += 1) {
    for (const { engine, readings, taken } of rotated(stores, sample)) {
      process.stderr.write(`sample ${sample}: ${engine}, ${readings} rounds\n`);
      const dir = makeScratch(options.dir, 'millrace-ageing-');
      taken.push(await measure({ ...options, engine, readings, dir }));
      rmSync(dir, { recursive: true });
    }
  }
  const samples = stores.map(({ taken }) => taken);
  const results = samples.map(medianOf);
  const title = `${streams} streams (${shape}), ${perRound} readings per round`;
  process.stdout.write(`${machineText(machine)}\n${title}\n${ageingText(samples)}\n`);
  if (json !== undefined)
    writeFileSync(json, `${JSON.stringify({ machine, shape, streams, perRound, results, samples }, null, 2)}\n`);
}

try {
  const options = parseAgeingOptions(process.argv.slice(2));
  if (options.help) process.stdout.write(HELP);
  else await run(options);
} catch (error) {
  process.stderr.write(`npm run bench:ageing: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
