/** The top of the report: what a reader in a hurry takes away, and what the figures depend on. */
import { type Machine, machineText } from '../../src/products/command/machine.ts';
import { type Cell, escape, htmlTable } from '../../src/products/report/html.ts';
import { figureLabel, formatValue } from '../format.ts';
import { BUDGET_HEADING, budgetCells, judgeBudgets, type JudgedBudget } from '../peers/budgets.ts';
import { AGAINST } from '../peers/peer.ts';
import { lengthsOf, type PeerResults } from '../peers/results.ts';
import { type Results, verdictOf } from '../results.ts';
import { isNoisy, stealText } from '../steal.ts';

type Run = Results | PeerResults;

export function summarySection(bench: Results | undefined, peers: PeerResults | undefined): string {
  const quick = [bench, peers].some((run) => run?.quick === true);
  return [
    '<p>millrace is an embedded stream storage engine for Node.js. This report compares it with other storage',
    'engines, and with a baseline: the cost of copying the same records and syncing them on the same machine.</p>',
    contents(bench, peers),
    quick
      ? '<p class="missed">This was a quick run: it is only a smoke test, and its figures are meaningless.</p>'
      : '',
    ...[peers, bench]
      .filter((run) => isNoisy(run?.steal))
      .map((run) => `<p class="missed">${escape(stealText(run?.steal))}</p>`),
    ...(peers === undefined ? [] : budgetSection(peers)),
    ...(bench === undefined ? [] : [targetText(bench)]),
  ].join('\n');
}

function contents(bench: Results | undefined, peers: PeerResults | undefined): string {
  const links = [
    ...(peers === undefined ? [] : [['budgets', 'Targets']]),
    ['machine', 'Hardware and commands'],
    ...(peers === undefined ? [] : [['peers', 'Compared with other engines']]),
    ...(bench === undefined ? [] : [['floor', 'Compared with the baseline']]),
  ].map(([id = '', name = '']) => `<a href="#${id}">${escape(name)}</a>`);
  return `<nav><p>${links.join(' · ')}</p></nav>`;
}

/** What a figure depends on, and how to get it again. */
export function factsSection(runs: readonly Run[]): string {
  const machines = new Map(runs.map(({ machine }) => [JSON.stringify(machine), machine]));
  return [
    '<h2 id="machine">Hardware and commands</h2>',
    ...[...machines.values()].map(machineBlock),
    '<p>To reproduce, run this in a checkout of the same version on an idle machine:</p>',
    `<pre>${runs.map((run) => escape(`# started ${startText(run)}\n${run.command}`)).join('\n')}</pre>`,
    '<p>Absolute figures depend on the machine. Only ratios are roughly comparable between machines.</p>',
  ].join('\n');
}

function machineBlock(machine: Machine): string {
  return `<pre>${escape(machineText(machine).trimEnd())}</pre>`;
}

function startText(run: Run): string {
  const duration = run.kind === 'peers' ? `, ${run.minutes.toFixed(0)} minutes. ${lengthsOf(run)}` : '';
  const engine = run.kind === 'bench' && run.engine !== undefined ? `, ${run.engine}` : '';
  return `${run.startedAt}${engine}${duration}\n# ${stealText(run.steal)}`;
}

function budgetSection(peers: PeerResults): string[] {
  const budgets = judgeBudgets(peers);
  if (budgets.length === 0) return [];
  const met = budgets.filter(({ verdict }) => verdict === 'met').length;
  const whats = new Map(peers.workloads.map(({ name, what }) => [name, what]));
  const cards = budgets
    .filter(({ figure, rival }) => rival !== AGAINST && (figure === 'rate' || figure === 'scan'))
    .flatMap((budget) => card(budget, whats.get(budget.workload) ?? budget.workload));
  return [
    `<dl class="cards">${[...new Set(cards)].join('')}</dl>`,
    '<h2 id="budgets">Targets against the best engine with the same durability, and the reference</h2>',
    `<p>${met} of ${budgets.length} met, by medians or paired rounds. Only engines that sync before acknowledging`,
    'can count as the best. millrace is measured with one promise per record.</p>',
    htmlTable(
      BUDGET_HEADING,
      budgets.map((budget): Cell[] => {
        const [name = '', , ...figures] = budgetCells(budget);
        return [{ html: `<span class="prose">${escape(name)}</span>` }, verdictCell(budget.verdict), ...figures];
      }),
    ),
  ];
}

function card({ figure, unit, millrace, best }: JudgedBudget, what: string): string[] {
  if (millrace === undefined || best === undefined) return [];
  const work = unit === 'records/s' ? `ingest of ${what}` : what;
  const name = figure === 'rate' ? work : `${figure} of ${what.replace(/,.*/, '')}`;
  return [
    `<div><dt>${escape(name)}</dt><dd>${escape(formatValue(millrace, unit))}</dd>` +
      `<dt>${escape(`${(millrace / best.value).toFixed(1)} times ${best.peer}`)}</dt></div>`,
  ];
}

function verdictCell(verdict: JudgedBudget['verdict']): Cell {
  if (verdict === 'not measured') return verdict;
  return { html: `<span class="${verdict}">${verdict}</span>` };
}

function targetText({ workloads }: Results): string {
  const judged = workloads.flatMap(({ name, figures }) =>
    figures.map((figure) => ({ name: `${name} ${figureLabel(figure.name)}`, verdict: verdictOf(figure) })),
  );
  const missed = judged.filter(({ verdict }) => verdict === 'missed').map(({ name }) => name);
  const count = judged.filter(({ verdict }) => verdict !== 'no target').length;
  if (count === 0) return '';
  const which = missed.length === 0 ? '' : ` Missed: ${missed.join(', ')}.`;
  return `<p>Targets against the baseline: ${count - missed.length} of ${count} met.${escape(which)}</p>`;
}
