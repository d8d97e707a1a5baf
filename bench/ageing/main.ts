/** `npm run bench:ageing`: whether a store of many small streams slows as it grows old, beside SQLite. */
import { rmSync, writeFileSync } from 'node:fs';
import { machineFacts, machineText, requireDisk } from '../../src/products/command/machine.ts';
import { makeDirectory } from '../options.ts';
import { ensurePackages } from '../peers/packages.ts';
import { makeScratch } from '../scratch.ts';
import { measure } from './measure.ts';
import { type AgeingOptions, HELP, parseAgeingOptions } from './options.ts';
import { ageingText } from './output.ts';
import type { Result } from './scenario.ts';

async function run(options: AgeingOptions): Promise<void> {
  const { engines, shape, streams, perRound, json } = options;
  requireDisk(makeDirectory(options.dir));
  if (engines.includes('sqlite')) ensurePackages();
  const machine = machineFacts(options.dir);
  const results: Result[] = [];
  for (const engine of engines) {
    for (const readings of engine === 'sqlite' ? options.readings.slice(-1) : options.readings) {
      process.stderr.write(`${engine}, ${readings} rounds\n`);
      const dir = makeScratch(options.dir, 'millrace-ageing-');
      results.push(await measure({ ...options, engine, readings, dir }));
      rmSync(dir, { recursive: true });
    }
  }
  const title = `${streams} streams (${shape}), ${perRound} readings per round`;
  process.stdout.write(`${machineText(machine)}\n${title}\n${ageingText(results)}\n`);
  if (json !== undefined)
    writeFileSync(json, `${JSON.stringify({ machine, shape, streams, perRound, results }, null, 2)}\n`);
}

try {
  const options = parseAgeingOptions(process.argv.slice(2));
  if (options.help) process.stdout.write(HELP);
  else await run(options);
} catch (error) {
  process.stderr.write(`npm run bench:ageing: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
