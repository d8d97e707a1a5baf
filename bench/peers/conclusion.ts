/** What a run with the user's records comes to, in a few sentences. */
import { formatRough } from '../format.ts';
import { type Comparison, measured, READS, WRITES } from '../report/comparisons.ts';
import { JUDGED } from './budgets.ts';
import type { PeerResults } from './results.ts';

const LIST = new Intl.ListFormat('en-GB');

export function conclusion(results: PeerResults): string[] {
  const figures = measured({ ...WRITES, ...READS }, results);
  const where = (verdict: Comparison['verdict']): string =>
    LIST.format(
      figures.flatMap(({ title, all }) => {
        const workloads = all.filter((one) => one.verdict === verdict).map(({ workload }) => workload);
        const name = title.replace(/^[A-Z](?=[a-z])/, (letter) => letter.toLowerCase());
        return workloads.length === 0 ? [] : `${name} (${workloads.join(', ')})`;
      }),
    );
  const verdicts = figures.flatMap(({ all }) => all.map(({ verdict }) => verdict));
  const open = verdicts.filter((verdict) => verdict === 'tie' || verdict === 'undecided').length;
  return [
    ...(verdicts.includes('win') ? [`For these records, millrace is ahead of every peer in ${where('win')}.`] : []),
    ...(verdicts.includes('loss') ? [`millrace is behind the best peer in ${where('loss')}.`] : []),
    ...(open === 0
      ? []
      : [`Of the ${verdicts.length} figures, ${open} ${open === 1 ? 'is' : 'are'} tied or undecided.`]),
    ...diskSentences(results),
  ];
}

function diskSentences({ workloads }: PeerResults): string[] {
  const rows = workloads.flatMap(({ rows }) => rows).filter(({ samples }) => 'gzip file' in samples);
  const own = rows.find(({ peer }) => peer === JUDGED);
  if (own === undefined) return [];
  const size = (figure: string, { samples } = own): string => formatRough(samples[figure]![0]!, 'bytes');
  const sizes = rows.map((row) => `${size('bytes at rest', row)} in ${row.peer}`);
  return [
    `At rest, ${size('text')} of these lines take ${LIST.format([...sizes, `${size('gzip file')} in a gzip file`])}.`,
    `millrace also set ${size('reserved')} aside, for a full disk and for its WAL, which stops growing at 128 MiB.`,
  ];
}
