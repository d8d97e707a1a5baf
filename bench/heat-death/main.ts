/** Can the readers of a stream push its user data out? */
import { loadChecksum } from '../../src/codec/checksum.ts';
import { benchmark, type Command } from '../benchmark.ts';
import { numeric, path } from '../options.ts';
import { print, say, writeOutput } from '../output.ts';
import { measuresOf, promisesOf, type VariantResult } from './figures.ts';
import { amount, heatDeathPage, scenarioText } from './page.ts';
import { runScenario } from './scenario.ts';
import { SCENARIO, type Variant, VARIANTS } from './variants.ts';

const DAY = 86_400;
const QUICK_SECONDS = 7_200;
/** Less shows nothing: the first flush comes after ten seconds. */
const SECONDS_MIN = 300;

export const command: Command = benchmark({
  about: `Simulates a stream with one user record per second, 64 MiB of retention and 500 consumers that each commit
their offset 100 times per second. Checks that user data is retained, and measures how much each mechanism reduces
tracking overhead.`,
  place: 'nowhere',
  flags: {
    days: numeric('a positive number up to 365', (days) => days > 0 && days <= 365)('days (quick two hours)', 7),
    html: path('write the report with plots', '.data/heat-death.html'),
  },
  async run({ days, html, quick }, { facts }) {
    await loadChecksum();
    const variants: VariantResult[] = [];
    for (const variant of VARIANTS) variants.push(await simulate(variant, quick ? QUICK_SECONDS : days * DAY));
    const result = { command: facts.command, scenario: SCENARIO, variants };
    const promises = promisesOf(variants[0]!);
    const measures = measuresOf(variants, SCENARIO);
    writeOutput(html, heatDeathPage(result));
    print(`${scenarioText(result)}\n`);
    for (const { text, value, kept } of promises) print(`${kept ? 'holds ' : 'BROKEN'}  ${text}: ${value}`);
    print('');
    for (const { measure, what, unit, with: on, without } of measures) {
      const found = amount(on, unit).padStart(10);
      print(`${measure.padEnd(22)} ${what.padEnd(32)} ${found} instead of ${amount(without, unit)}`);
    }
    print(`\nThe report with plots is ${html}`);
    if (promises.some(({ kept }) => !kept)) process.exitCode = 1;
    return { ...result, promises, measures };
  },
});

async function simulate({ name, text, settings, share, commitEvery }: Variant, all: number): Promise<VariantResult> {
  const begun = performance.now();
  const seconds = Math.max(SECONDS_MIN, Math.round(all * share));
  const samples = await runScenario(settings, { ...SCENARIO, seconds, commitEvery }, (second) => {
    if (process.stderr.isTTY) process.stderr.write(`\r${name}: ${((100 * second) / seconds).toFixed(0)} % `);
  });
  say(`\r${name}: ${(seconds / 3_600).toFixed(1)} hours in ${((performance.now() - begun) / 1_000).toFixed(1)} s`);
  return { variant: { name, text }, settings, seconds, samples };
}
