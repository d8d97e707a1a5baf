/**
 * `npm start`: the main job on real input. A child process ingests durably and is killed midway; this process recovers
 * the store, verifies that every acknowledged record is there, ingests the rest, and reads everything back.
 */
import { mkdirSync, mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { interruptible } from '../../src/products/cli/interruption.ts';
import { bytes } from '../../src/products/command/text.ts';
import type { Command } from '../benchmark.ts';
import { type OptionsOf, path, sizeFrom, toggle } from '../options.ts';
import { type Figures, reportJson, reportText } from './report.ts';
import { run } from './run.ts';

/** The log's slots, and segments that are written before others are deleted. */
const SPARE_BYTES = 500e6;

const FLAGS = {
  bytes: sizeFrom(1, 'a positive size such as 250MB')('total user bytes', '1GB'),
  dir: path("where to create the store's directory", tmpdir()),
  keep: toggle('keep the data after the run'),
  json: toggle('print the figures as a JSON object'),
};

export const command: Command = {
  about: `Ingests real records durably in a child process, kills it midway, recovers, verifies that every
acknowledged record survived, ingests the rest and reads everything back.`,
  flags: FLAGS,
  async run(options: OptionsOf<typeof FLAGS>) {
    process.stdout.write((options.json ? reportJson : reportText)(await start(options)));
  },
};

/** A new directory of our own, so that deleting it can never delete anything else. */
function makeDirectory(parent: string, size: number): string {
  mkdirSync(parent, { recursive: true });
  const { bavail, bsize } = statfsSync(parent);
  if (bavail * bsize < size + SPARE_BYTES) {
    const needed = `but the run may need ${bytes(size + SPARE_BYTES)}`;
    throw new Error(`${parent} has ${bytes(bavail * bsize)} free, ${needed}: choose another --dir or lower --bytes`);
  }
  return mkdtempSync(join(parent, 'millrace-start-'));
}

async function start(options: OptionsOf<typeof FLAGS>): Promise<Figures> {
  const dir = makeDirectory(options.dir, options.bytes);
  let { keep } = options;
  let stopped = false;
  try {
    return await interruptible((signal) => {
      signal.addEventListener('abort', () => {
        stopped = true;
      });
      return run({ bytes: options.bytes, dir, keep, signal });
    });
  } catch (error) {
    // What a failed run left is evidence; what the user stopped is not.
    keep ||= !stopped;
    if (keep) process.stderr.write(`npm start: the data is kept in ${dir}\n`);
    throw stopped ? new Error('interrupted') : error;
  } finally {
    if (!keep) rmSync(dir, { recursive: true, force: true });
  }
}
