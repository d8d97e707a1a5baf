/** What `npm run bench:ageing` takes on its command line. */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { parseCount, workingDirectory } from '../options.ts';
import { type EngineName, ENGINES, type Scenario, SHAPES } from './scenario.ts';
import { CHECKOUT } from '../paths.ts';

export interface AgeingOptions extends Omit<Scenario, 'engine' | 'readings'> {
  readonly engines: readonly EngineName[];
  /** Ascending. */
  readonly readings: readonly number[];
  /** Of each store. */
  readonly samples: number;
  readonly json: string | undefined;
  readonly help: boolean;
}

export const HELP = `usage: npm run bench:ageing -- [options]

Devices send a 120-byte reading every ten seconds of faked time. The store's timers flush and compact.
After three hours at rest, a fresh process reads the store.

  --streams <n>       streams (default 20000)
  --readings <n,...>  rounds of readings, with a new store for each number (default 30,300)
  --engines <names>   millrace, sqlite or both (default both); SQLite runs only the largest number of rounds
  --shape <name>      even: the streams are written in turn (default)
                      random: each reading goes to a stream chosen at random
                      keyed: as even, with four keys per stream and key compaction; SQLite keeps every reading
  --per-round <n>     readings in a round (default one per stream; at most 20000 with --shape random)
  --samples <n>       samples of each store, in rotating order (default 3); bounds are judged by the worst
  --checkout <path>   measure the build in another checkout
  --dir <path>        working directory, on a real disk (default .data in the current directory)
  --json <file>       write the results as JSON
`;

const DEVICES = 20_000;

/** Throws an error that says what is wrong. */
export function parseAgeingOptions(args: readonly string[]): AgeingOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      streams: { type: 'string', default: String(DEVICES) },
      readings: { type: 'string', default: '30,300' },
      engines: { type: 'string', default: 'both' },
      shape: { type: 'string', default: 'even' },
      'per-round': { type: 'string' },
      samples: { type: 'string', default: '3' },
      checkout: { type: 'string', default: CHECKOUT },
      dir: { type: 'string' },
      json: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  const streams = parseCount('streams', values.streams);
  const shape = oneOf('shape', values.shape, SHAPES);
  const perRound = shape === 'random' ? Math.min(streams, DEVICES) : streams;
  const readings = values.readings.split(',').map((text) => parseCount('readings', text));
  return {
    streams,
    shape,
    perRound: parseCount('per-round', values['per-round'] ?? String(perRound)),
    readings: readings.sort((left, right) => left - right),
    engines:
      values.engines === 'both' ? ENGINES : values.engines.split(',').map((name) => oneOf('engines', name, ENGINES)),
    samples: parseCount('samples', values.samples),
    checkout: resolve(values.checkout),
    dir: workingDirectory(values.dir),
    json: values.json,
    help: values.help,
  };
}

function oneOf<Name extends string>(option: string, text: string, names: readonly Name[]): Name {
  const found = names.find((name) => name === text);
  if (found !== undefined) return found;
  throw new Error(`--${option} must be one of ${names.join(', ')}, got ${JSON.stringify(text)}`);
}
