/** Simulated days of a fleet, for the defaults and for other settings. */
import { GIB } from '../../src/limits/limits.ts';
import { benchmark, type Command } from '../benchmark.ts';
import { chosen, count, kind, listOf, names, nonNegative, path } from '../options.ts';
import { print, say, writeOutput } from '../output.ts';
import { READS_DEFAULT } from './cost.ts';
import { simulationPage } from './page.ts';
import { PRICES_DEFAULT } from './prices.ts';
import { simulate } from './result.ts';
import { simulationText } from './text.ts';
import { VARIANTS } from './variants.ts';
import { WORKLOAD_DEFAULT } from './workload.ts';

const PRICE_NAMES = Object.keys(PRICES_DEFAULT);
const price = kind('name=n', `one of ${PRICE_NAMES.join(', ')} with a price, such as put=0.005`, (text) => {
  const [, name = '', value] = /^(\w+)=(\d*\.?\d+(?:e-?\d+)?)$/.exec(text) ?? [];
  return PRICE_NAMES.includes(name) ? ([name, Number(value)] as const) : undefined;
});

export const command: Command = benchmark({
  about: `Runs the planners and the coordinator's state machine of this checkout through simulated days of a fleet, and
reports objects, requests, amplification, dollars and deadlines, for the defaults and for other settings.`,
  place: 'nowhere',
  flags: {
    days: count('simulated days', 30, 1),
    thinning: count('simulate one in every n bursts of objects', WORKLOAD_DEFAULT.thinning, 1_024),
    rate: nonNegative('write throughput of the whole fleet, in stored GiB/s', 1),
    streams: count('streams in the whole fleet', WORKLOAD_DEFAULT.streams),
    writers: count('writers that the streams are spread over', WORKLOAD_DEFAULT.writers),
    skew: nonNegative("exponent of Zipf's law over the streams", WORKLOAD_DEFAULT.skew),
    reads: nonNegative('how many times each byte is read from objects', READS_DEFAULT.perByte),
    price: listOf(price(`${PRICE_NAMES.join(', ')}: dollars per 1,000 requests, per GiB for 30 days, or per hour`)),
    only: names('run settings whose name contains one of these; the defaults always run'),
    seed: count('the same seed gives the same figures', 1),
    html: path('write the report', '.data/simulation.html'),
  },
  run({ days, thinning, rate, streams, writers, skew, reads, price: changed, only, seed, html }, { facts }) {
    const input = {
      workload: { ...WORKLOAD_DEFAULT, bytesPerSecond: rate * GIB, streams, writers, thinning, skew },
      prices: { ...PRICES_DEFAULT, ...Object.fromEntries(changed) },
      reads: { perByte: reads },
      days,
      seed,
    };
    const asked = [...new Set([VARIANTS[0]!, ...chosen(VARIANTS, only)])];
    const variants = asked.map((variant, index) => {
      const begun = performance.now();
      const progress = (day: number): string =>
        `\r${index + 1}/${asked.length} ${variant.name}: day ${day} of ${days}, ` +
        `${((performance.now() - begun) / 1_000).toFixed(1)} s `;
      const result = simulate(variant, input, (day) => process.stderr.isTTY && process.stderr.write(progress(day)));
      say(progress(days));
      return result;
    });
    const result = { command: facts.command, ...input, variants };
    writeOutput(html, simulationPage(result));
    print(`${simulationText(result)}\nThe report with plots is ${html}`);
    return result;
  },
});
