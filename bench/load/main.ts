/** Load tests one after the other, each a process of its own with a page of its own. */
import { join } from 'node:path';
import { table } from '../../src/products/command/text.ts';
import { loadPage } from '../../src/products/load/page.ts';
import { benchmark, type Command } from '../benchmark.ts';
import { chosen, names, path } from '../options.ts';
import { print, say, writeOutput } from '../output.ts';
import { commandOf } from '../provenance.ts';
import { inScratch } from '../scratch.ts';
import { loadInChild } from './in-child.ts';
import { indexPage, loadRow, ROW_HEADING, type ScenarioResult } from './index-page.ts';
import { quick, SCENARIOS } from './scenarios.ts';

export const command: Command = benchmark({
  about: 'Runs the load tests, and writes a page of plots for each and an index page.',
  flags: {
    only: names(`run tests whose name contains one of these: ${SCENARIOS.map(({ name }) => name).join(', ')}`),
    out: path('output directory for the pages and JSON results', '.data/load'),
  },
  async run({ only, out }, { dir, facts }) {
    const results: ScenarioResult[] = [];
    for (const scenario of chosen(facts.quick ? SCENARIOS.map(quick) : SCENARIOS, only)) {
      const { name, what, rate, seconds, options } = scenario;
      say(`${name}: ${what}`);
      const measured = await inScratch(dir, (own) =>
        loadInChild({ ...options, target: join(own, name), rate, seconds }),
      );
      const result = { ...measured, command: commandOf(['load', '--only', name]) };
      writeOutput(join(out, `${name}.html`), loadPage(result));
      writeOutput(join(out, `${name}.json`), `${JSON.stringify(result)}\n`);
      results.push({ scenario, result });
    }
    const index = join(out, 'index.html');
    writeOutput(index, indexPage(results, facts.command, facts.quick));
    print(`${table(ROW_HEADING, results.map(loadRow))}${index}`);
    return { results };
  },
});
