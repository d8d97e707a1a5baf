/** What benchmarks print and write. Results go to standard output, and progress to standard error. */
import { writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { table } from '../src/products/command/text.ts';
import { figureLabel, formatSpread, formatSubject, formatValue } from './format.ts';
import { makeDirectory } from './paths.ts';
import { type FigureResult, ratioOf, targetText, verdictOf } from './results.ts';
import { spreadOf } from './statistics.ts';
import type { Target, Unit } from './workload.ts';

/** A figure. Its target is on the median of the rounds' ratios if it has a baseline, and else on that of its values. */
export interface Row {
  readonly what: string;
  readonly unit: Unit;
  /** One for each round, or one for all. */
  readonly value: number | readonly number[];
  readonly baseline?: readonly number[] | undefined;
  readonly target?: Pick<Target, 'bound' | 'limit'> | undefined;
}

export const FIGURE_HEADING: readonly string[] = [
  'figure',
  'baseline',
  'millrace',
  'ratio',
  'target (goal)',
  'verdict',
];

let output: NodeJS.WritableStream = process.stdout;

export function print(line: string): void {
  output.write(`${line}\n`);
}

/** Leaves standard output to the JSON. */
export function printToStderr(): void {
  output = process.stderr;
}

export function say(line: string): void {
  process.stderr.write(`${line}\n`);
}

/** Makes its directory too. */
export function writeOutput(path: string, text: string): void {
  makeDirectory(dirname(path));
  writeFileSync(path, text);
}

/** `-` is standard output. */
export function writeJson(path: string, results: object): void {
  const text = `${JSON.stringify(results, null, 2)}\n`;
  if (path === '-') process.stdout.write(text);
  else writeOutput(path, text);
}

export function atLeast(limit: number): Row['target'] {
  return { bound: 'at least', limit };
}

export function atMost(limit: number): Row['target'] {
  return { bound: 'at most', limit };
}

/** A row without a target misses none. */
export function isMet(row: Row): boolean {
  return verdictOf(figureOf(row)) !== 'missed';
}

export function rowsText(rows: readonly Row[]): string {
  return table(FIGURE_HEADING, rows.map(figureOf).map(figureCells));
}

function figureOf({ what, unit, value, baseline, target }: Row): FigureResult {
  const figure = { name: what, unit, better: 'lower', millrace: [value].flat(), floor: baseline ?? [] } as const;
  return target === undefined ? figure : { ...figure, target: { ...target, subject: baseline ? 'ratio' : 'value' } };
}

/** One cell for each part of `FIGURE_HEADING`: medians, with the range of the rounds. */
export function figureCells(figure: FigureResult): string[] {
  const { name, unit, floor, millrace, target } = figure;
  const cell = (samples: readonly number[]): string =>
    samples.length === 0 ? '-' : formatSpread(spreadOf(samples), (value) => formatValue(value, unit));
  const ratio = ratioOf(figure);
  const verdict = verdictOf(figure);
  return [
    figureLabel(name),
    cell(floor),
    cell(millrace),
    ratio === undefined ? '-' : formatSpread(ratio, (value) => formatValue(value, 'times')),
    target === undefined ? '-' : targetText(target, (value, subject) => formatSubject(value, subject, unit)),
    verdict === 'no target' ? '-' : verdict,
  ];
}
