/** A comparison for people. */
import { table } from '../../src/products/command/text.ts';
import { figureLabel, formatRatio, formatSpread, formatValue, peerLabel } from '../format.ts';
import { LEGEND, measured, READS, valueText, WRITES } from '../report/comparisons.ts';
import { spreadOf } from '../statistics.ts';
import { stealText } from '../steal.ts';
import { BUDGET_HEADING, budgetCells, judgeBudgets } from './budgets.ts';
import { busyWarnings } from './busy.ts';
import { conclusion } from './conclusion.ts';
import { lengthsOf, type PeerDescription, type PeerResults, type PeerRow, type PeerWorkloadResult } from './results.ts';

export function peerResultsText(results: PeerResults): string {
  const { peers, absent, workloads } = results;
  return [
    table(
      ['engine', 'versions', 'when an append is acknowledged, the record is'],
      peers.map(({ name, versions, guarantee }) => [peerLabel(name), versions, guarantee]),
    ),
    ...absent.map(({ name, reason }) => `skipped ${name}: ${reason}`),
    ...workloads.map((workload) => workloadText(workload, peers)),
    ...budgetsText(results),
    ...(results.records === undefined ? [] : [ratiosText(results), LEGEND, results.records]),
    'Figures are medians, with the range of the rounds.',
    ...(peers.every(({ durable }) => durable)
      ? []
      : ['* marks engines that acknowledge before syncing, which are not compared.']),
    lengthsOf(results),
    `Command: ${results.command}`,
    stealText(results.steal),
    ...(results.records === undefined ? [] : ['', ...conclusion(results)]),
    ...busyWarnings(workloads),
  ].join('\n');
}

/** The user's records have no targets. */
function ratiosText(results: PeerResults): string {
  const rows = results.workloads.flatMap((workload) =>
    measured({ ...WRITES, ...READS }, { ...results, workloads: [workload] }).flatMap(({ title, all }) =>
      all.map((one) => [
        `${one.workload}: ${title}`,
        valueText(one, one.value),
        `${valueText(one, one.others[0]![1])}, ${one.peer}`,
        formatRatio(one.ratio, one.rounds),
        one.verdict,
      ]),
    ),
  );
  return table(['figure', 'millrace', 'best peer', 'ratio (range of the rounds)', 'result'], rows);
}

function budgetsText(results: PeerResults): string[] {
  const budgets = judgeBudgets(results);
  if (budgets.length === 0) return [];
  const met = budgets.filter(({ verdict }) => verdict === 'met').length;
  return [
    table(BUDGET_HEADING, budgets.map(budgetCells)),
    `${met} of ${budgets.length} targets met, based on medians; engines marked * never count as the best.`,
    "Against the other build, the ratio is the geometric mean of the rounds' ratios, with a nominal 95% interval.",
  ];
}

function workloadText({ name, what, figures, rows }: PeerWorkloadResult, peers: readonly PeerDescription[]): string {
  const volatile = new Set(peers.filter(({ durable }) => !durable).map((peer) => peer.name));
  const heading = ['engine', ...figures.map((figure) => figureLabel(figure.name))];
  const lines = rows.map((row) => [
    volatile.has(row.peer) ? `${row.peer} *` : peerLabel(row.peer),
    ...figures.map(({ name: figure, unit }) => cell(row, figure, (value) => formatValue(value, unit))),
  ]);
  const failures = rows.flatMap(({ peer, failure }) =>
    failure === undefined ? [] : [`${peerLabel(peer)} failed: ${failure}\n`],
  );
  return `${name}: ${what}\n${table(heading, lines)}${failures.join('')}`;
}

function cell({ samples }: PeerRow, figure: string, format: (value: number) => string): string {
  const taken = samples[figure] ?? [];
  return taken.length === 0 ? '-' : formatSpread(spreadOf(taken), format);
}
