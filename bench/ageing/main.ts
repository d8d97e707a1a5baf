/** Whether a store of many small streams slows as it grows old, beside SQLite. */
import { benchmark, type Command } from '../benchmark.ts';
import { checkout, count, listOf, oneOf, someOf } from '../options.ts';
import { print, say } from '../output.ts';
import { CHECKOUT } from '../paths.ts';
import { ensurePackages } from '../peers/packages.ts';
import { inRounds } from '../rounds.ts';
import { inScratch } from '../scratch.ts';
import { measure } from './measure.ts';
import { ageingText, medianOf } from './output.ts';
import { ENGINES, SHAPES } from './scenario.ts';

const DEVICES = 20_000;

export const command: Command = benchmark({
  about: `Devices send a 120-byte reading every ten seconds of faked time. The store's timers flush and compact.
After three hours at rest, a fresh process reads the store. Its streams are written in one of three shapes:

  even    in turn
  random  each reading goes to a stream chosen at random
  keyed   as even, with four keys per stream and key compaction; SQLite keeps every reading`,
  flags: {
    streams: count('streams', DEVICES, 20),
    readings: listOf(count('rounds of readings, with a new store for each number', '30,300', '2,3')),
    engines: someOf(ENGINES, 'engines; SQLite runs only the largest number of readings'),
    shape: oneOf(SHAPES)(SHAPES.join(', '), 'even'),
    perRound: count(`readings in a round (default one per stream; at most ${DEVICES} with --shape random)`),
    rounds: count('samples of each store, in rotating order; bounds are judged by the worst', 3, 1),
    checkout: checkout('measure the build in another checkout'),
  },
  async run(options, { dir }) {
    const { engines, shape, streams } = options;
    const perRound = options.perRound ?? (shape === 'random' ? Math.min(streams, DEVICES) : streams);
    const scenario = { shape, streams, perRound, checkout: options.checkout ?? CHECKOUT };
    if (engines.includes('sqlite')) ensurePackages();
    const ages = options.readings.toSorted((left, right) => left - right);
    const stores = engines.flatMap((engine) =>
      (engine === 'sqlite' ? ages.slice(-1) : ages).map((readings) => ({ engine, readings })),
    );
    const samples = await inRounds(stores, options.rounds, (store, round) => {
      say(`sample ${round}: ${store.engine}, ${store.readings} rounds`);
      return inScratch(dir, (own) => measure({ ...scenario, ...store, dir: own }));
    });
    print(`${streams} streams (${shape}), ${perRound} readings per round\n${ageingText(samples)}`);
    return { shape, streams, perRound, results: samples.map(medianOf), samples };
  },
});
