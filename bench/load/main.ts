/** `npm run bench:load`: load tests one after the other, each a process of its own with a page of its own. */
import { rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { loadPage } from '../../src/products/load/page.ts';
import { table } from '../../src/products/command/text.ts';
import { requireDisk } from '../../src/products/command/machine.ts';
import { makeDirectory, workingDirectory } from '../options.ts';
import { makeScratch } from '../scratch.ts';
import { loadInChild } from './in-child.ts';
import { indexPage, loadRow, ROW_HEADING, type ScenarioResult } from './index-page.ts';
import { quick, type Scenario, SCENARIOS } from './scenarios.ts';

const HELP = `usage: npm run bench:load -- [options]

Runs the load tests, and writes a page of plots for each and an index page.

  --quick         smoke test: one second each at a tenth of the rate; its figures are meaningless
  --only <names>  run tests whose name contains one of these comma-separated names:
                  ${SCENARIOS.map(({ name }) => name).join(', ')}
  --dir <path>    where to create stores, on a real disk (default .data in the current directory)
  --out <path>    output directory for the pages and JSON results (default .data/load)
`;
const EXIT_USAGE = 2;

try {
  const { values } = parseArgs({
    options: {
      quick: { type: 'boolean', default: false },
      only: { type: 'string', default: '' },
      dir: { type: 'string' },
      out: { type: 'string', default: '.data/load' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) process.stdout.write(HELP);
  else {
    const out = makeDirectory(resolve(values.out));
    const results = await runAll(chosen(values.only, values.quick), workingDirectory(values.dir), out);
    const index = join(out, 'index.html');
    const command = ['npm run bench:load --', ...process.argv.slice(2)].join(' ');
    writeFileSync(index, indexPage(results, command, values.quick));
    process.stdout.write(`${table(ROW_HEADING, results.map(loadRow))}${index}\n`);
  }
} catch (error) {
  process.stderr.write(`npm run bench:load: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = EXIT_USAGE;
}

function chosen(only: string, isQuick: boolean): Scenario[] {
  const parts = only.split(',').filter((part) => part !== '');
  const scenarios = SCENARIOS.filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)));
  if (scenarios.length === 0) throw new Error(`no test has ${parts.join(' or ')} in its name`);
  return isQuick ? scenarios.map(quick) : scenarios;
}

async function runAll(scenarios: readonly Scenario[], parent: string, out: string): Promise<ScenarioResult[]> {
  const dir = makeScratch(parent, 'millrace-load-');
  const results: ScenarioResult[] = [];
  requireDisk(dir);
  for (const scenario of scenarios) {
    process.stderr.write(`${scenario.name}: ${scenario.what}\n`);
    const store = join(dir, scenario.name);
    const { name, rate, seconds, options } = scenario;
    const measured = await loadInChild({ ...options, target: store, rate, seconds });
    const result = { ...measured, command: `npm run bench:load -- --only ${name}` };
    writeFileSync(join(out, `${name}.html`), loadPage(result));
    writeFileSync(join(out, `${name}.json`), `${JSON.stringify(result)}\n`);
    results.push({ scenario, result });
    rmSync(store, { recursive: true, force: true });
  }
  return results;
}
