/** What `npm run bench:shared` takes on its command line. */
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { parseCount } from '../options.ts';
import { parseCheckout } from '../peers/options.ts';
import type { Plan } from './measure.ts';

export interface SharedOptions extends Plan {
  readonly dir: string;
  readonly json: string | undefined;
  readonly help: boolean;
}

export const HELP = `usage: npm run bench:shared -- [options]

Compares conditional appends to a shared store with a plain durable INSERT, and times a read of recent events.
Starts its own PostgreSQL, with fsync on, and a mock bucket. Compaction runs with its defaults.

  --rounds <n>       rounds, in each of which every case runs once (default 3)
  --seconds <n>      measured time of a case (default 5)
  --warm-up <n>      seconds before that (default 3)
  --writers <n,...>  writers in one process, each with its own stream or, for INSERT, connection (default 1,64)
  --inline           only inline commits and INSERT, and no reads
  --against <dir>    also run the inline commits of the build in this checkout; its targets are for release 0.6.0
  --dir <path>       working directory, on a real disk and open to PostgreSQL's user (default the temporary directory)
  --json <file>      write the results as JSON
`;

/** Throws an error that says what is wrong. */
export function parseSharedOptions(args: readonly string[]): SharedOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rounds: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '5' },
      'warm-up': { type: 'string', default: '3' },
      writers: { type: 'string', default: '1,64' },
      inline: { type: 'boolean', default: false },
      against: { type: 'string' },
      dir: { type: 'string', default: tmpdir() },
      json: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  return {
    rounds: parseCount('rounds', values.rounds),
    duration: 1_000 * parseCount('seconds', values.seconds),
    warmUp: 1_000 * parseCount('warm-up', values['warm-up']),
    writers: values.writers.split(',').map((text) => parseCount('writers', text)),
    inline: values.inline,
    against: parseCheckout(values.against),
    dir: resolve(values.dir),
    json: values.json,
    help: values.help,
  };
}
