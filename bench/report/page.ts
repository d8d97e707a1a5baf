/** One run of `peers` as a page. It leaves out the reference build, so every figure is from one commit. */
import { machineText } from '../../src/products/command/machine.ts';
import { type Cell, escape, htmlTable } from '../../src/products/report/html.ts';
import { htmlPage } from '../../src/products/report/page.ts';
import { formatRatio, peerLabel } from '../format.ts';
import { isOwn, judgeBudgets, JUDGED } from '../peers/budgets.ts';
import { busyWarnings } from '../peers/busy.ts';
import { AGAINST } from '../peers/peer.ts';
import { lengthsOf, type PeerResults } from '../peers/results.ts';
import { isNoisy, stealText } from '../steal.ts';
import { type Comparison, LEGEND, measured, type Measures, READS, valueText, WRITES } from './comparisons.ts';

const STYLE = `
.met { font-weight: 600; } small { display: block; color: var(--soft); font-size: 0.75rem; font-weight: 400; }
table { width: 100%; } td, th { white-space: normal; } td:first-child { width: 11rem; } pre { white-space: pre-wrap; }`;

export function reportPage(results: PeerResults, isPublished: boolean = false): string {
  const { peers, machine, command, startedAt, steal, records } = results;
  const build = peers.find(({ name }) => name === JUDGED)?.versions ?? JUDGED;
  const rivals = peers.filter(({ name, durable }) => durable && !isOwn(name));
  const targets = judgeBudgets(results).filter(({ rival }) => rival !== AGAINST);
  const met = targets.filter(({ verdict }) => verdict === 'met');
  const body = [
    `<p>This is ${isPublished ? 'the published run' : 'your run'} of ${escape(startedAt.slice(0, 10))}.`,
    `${escape(records ?? '')}</p>`,
    `<p>It measures ${escape(build)}. All engines sync before they acknowledge. ${escape(LEGEND)}</p>`,
    records === undefined ? headline(results) : '',
    ...warnings(results).map((text) => `<p class="missed">${escape(text)}</p>`),
    section('Writes', WRITES, results),
    section(records === undefined ? 'Reads and recovery' : 'Reads', READS, results),
    '<h2>The run</h2>',
    `<p>${targets.length === 0 ? '' : `millrace met ${met.length} of its ${targets.length} targets.`}`,
    `${escape(lengthsOf(results))}</p>`,
    `<p>Peers: ${escape(rivals.map(({ versions }) => versions).join(', '))}.</p>`,
    `<pre>${escape([machineText(machine), `Started ${startedAt}`, stealText(steal), command].join('\n'))}</pre>`,
  ];
  return htmlPage('millrace benchmarks', body, STYLE);
}

function headline(results: PeerResults): string {
  const rows = measured({ ...WRITES, ...READS }, results).map(({ title, all }): Cell[] => [
    title,
    ...[all[0]!, all.at(-1)!].map((one) => ratioCell(one, [one.workload])),
    lostText(all),
  ]);
  if (rows.length === 0) return '';
  return htmlTable(['Figure', 'Worst', 'Best', 'Workloads lost'], rows);
}

function lostText(all: readonly Comparison[]): string {
  const count = (wanted: Comparison['verdict']): number => all.filter(({ verdict }) => verdict === wanted).length;
  const undecided = count('undecided');
  if (undecided === all.length) return 'undecided';
  return `${count('loss')} of ${all.length - undecided}${undecided === 0 ? '' : `, and ${undecided} undecided`}`;
}

/** The rows are sorted by the first column, worst first. */
function section(heading: string, measures: Measures, results: PeerResults): string {
  const columns = measured(measures, results);
  const names = new Set(columns.flatMap(({ all }) => all.map(({ workload }) => workload)));
  const rows = [...names].map((name): Cell[] => {
    const { what } = results.workloads.find((workload) => workload.name === name)!;
    const cells = columns.map(({ all }) => {
      const one = all.find(({ workload }) => workload === name);
      if (one === undefined) return '-';
      const others = one.others.map(([peer, value]) => `${peer} ${valueText(one, value)}`);
      return ratioCell(one, others, `${valueText(one, one.value)}<br>`);
    });
    return [{ html: `${escape(name)}<small class="prose">${escape(what)}</small>` }, ...cells];
  });
  if (rows.length === 0) return '';
  return `<h2>${heading}</h2>${htmlTable(['Workload', ...columns.map(({ title }) => title)], rows)}`;
}

function ratioCell({ ratio, rounds, verdict }: Comparison, notes: readonly string[], prefix = ''): Cell {
  const style = { win: 'met', loss: 'missed', tie: '', undecided: '' }[verdict];
  const text = `${formatRatio(ratio, rounds)} ${verdict}`;
  const small = notes.map((note) => `<small>${escape(note)}</small>`).join('');
  return { html: `${prefix}<span class="${style}">${text}</span>${small}` };
}

function warnings(results: PeerResults): string[] {
  const { quick, steal, absent, workloads } = results;
  const isEmpty = measured({ ...WRITES, ...READS }, results).length === 0;
  return [
    ...(isEmpty ? ['No workload has figures for both millrace and a peer.'] : []),
    ...(quick ? ['This was a quick run: it is only a smoke test, and its figures are meaningless.'] : []),
    ...(isNoisy(steal) ? [stealText(steal)] : []),
    ...busyWarnings(workloads),
    ...absent.map(({ name, reason }) => `Skipped ${name}: ${reason}`),
    ...workloads.flatMap(({ name, rows }) =>
      rows.flatMap(({ peer, failure }) =>
        failure === undefined ? [] : `${peerLabel(peer)} failed ${name}: ${failure}`,
      ),
    ),
  ];
}
