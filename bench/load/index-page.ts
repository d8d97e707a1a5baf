/** The page that leads to those of the load tests. */
import type { LoadResult } from '../../src/products/load/result.ts';
import { machineText } from '../../src/products/command/machine.ts';
import { bytes } from '../../src/products/command/text.ts';
import { scaled, significant } from '../../src/products/report/format.ts';
import { escape, htmlTable } from '../../src/products/report/html.ts';
import { htmlPage } from '../../src/products/report/page.ts';
import type { Scenario } from './scenarios.ts';

export interface ScenarioResult {
  readonly scenario: Scenario;
  readonly result: LoadResult;
}

export const ROW_HEADING = [
  'test',
  'records/s',
  'p50 ms',
  'p99 ms',
  'p99.9 ms',
  'read p99 ms',
  'memory',
  'cores',
  'kept up',
] as const;

export function loadRow({ scenario, result }: ScenarioResult): string[] {
  const { verdict, seconds, latency, endToEnd, peakResidentBytes, processorSeconds } = result;
  return [
    scenario.name,
    scaled(verdict.achievedRate),
    ...[latency.p50, latency.p99, latency.p999].map(significant),
    endToEnd.count === 0 ? '-' : significant(endToEnd.p99),
    bytes(peakResidentBytes),
    (processorSeconds / seconds).toFixed(2),
    verdict.keptUp === true ? 'yes' : 'no',
  ];
}

/** `command` made the pages; `quick` says that it was a run whose figures say nothing. */
export function indexPage(results: readonly ScenarioResult[], command: string, quick: boolean): string {
  const rows = results.map((row) => {
    const [name = '', ...figures] = loadRow(row);
    return [{ html: `<a href="${escape(name)}.html">${escape(name)}</a>: ${escape(row.scenario.what)}` }, ...figures];
  });
  const machine = results[0]?.result.machine;
  return htmlPage('millrace under load', [
    '<p>The load is open-loop: records are sent on a fixed schedule, and latency counts from the scheduled time.',
    'Each test has a page with its plots.</p>',
    quick
      ? '<p class="missed">This was a quick run: it is only a smoke test, and its figures are meaningless.</p>'
      : '',
    htmlTable(ROW_HEADING, rows),
    machine === undefined ? '' : `<h2>Machine</h2><pre>${escape(machineText(machine).trimEnd())}</pre>`,
    `<p>To reproduce, run <code>${escape(command)}</code> in a checkout of the same version.</p>`,
  ]);
}
