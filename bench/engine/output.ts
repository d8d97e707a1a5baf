/** The figures of a run for people. */
import { table } from '../../src/products/command/text.ts';
import { FIGURE_HEADING, figureCells } from '../output.ts';
import { type Results, verdictOf, type WorkloadResult } from '../results.ts';
import { stealText } from '../steal.ts';

const HEADING = ['workload', ...FIGURE_HEADING];

export function resultsText(results: Results): string {
  const { workloads, command, steal } = results;
  const figures = workloads.flatMap(({ figures: all }) => all);
  const verdicts = figures.map(verdictOf).filter((verdict) => verdict !== 'no target');
  const missed = verdicts.filter((verdict) => verdict === 'missed').length;
  const failures = workloads.filter(({ failure }) => failure !== undefined);
  return [
    table(HEADING, workloads.flatMap(rows)),
    'Median and range over the rounds; ratios are millrace to baseline, computed per round.',
    `${verdicts.length - missed} of ${verdicts.length} targets met, ${missed} missed.`,
    ...failures.map(({ name, failure }) => `${name} failed: ${failure ?? ''}`),
    `Command: ${command}`,
    stealText(steal),
  ].join('\n');
}

function rows({ name, figures }: WorkloadResult): string[][] {
  return figures.map((figure, index) => [index === 0 ? name : '', ...figureCells(figure)]);
}
