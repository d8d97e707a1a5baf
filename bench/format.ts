/** Figures of benchmarks as text. */
import { scaled, significant } from '../src/products/report/format.ts';
import type { Spread } from './statistics.ts';
import type { Subject, Unit } from './workload.ts';

const MEBIBYTE = 1_024 * 1_024;

/** Figure names are keys in results files and must not change, so those that read badly are printed differently. */
const FIGURE_LABELS: ReadonlyMap<string, string> = new Map([
  ['thread time a record', 'thread time per record'],
  ['processor time a million records', 'CPU time per million records'],
  ['scan processor time a million records', 'scan CPU time per million records'],
  ['disk bytes a user byte', 'disk bytes per user byte'],
]);

export function figureLabel(name: string): string {
  return FIGURE_LABELS.get(name) ?? name;
}

/** The baseline's name in results files and in `--peers` is `floor`. */
export function peerLabel(name: string): string {
  return name === 'floor' ? 'baseline' : name;
}

/** `1.23M/s`, `456 MB/s`, `0.12 ms`. */
export function formatValue(value: number, unit: Unit): string {
  switch (unit) {
    case 'records/s':
    case 'operations/s':
      return `${scaled(value)}/s`;
    case 'bytes/s':
      return `${significant(value / 1e6)} MB/s`;
    case 'bytes':
      return `${significant(value / MEBIBYTE)} MiB`;
    case 'records':
    case 'operations':
      return value.toLocaleString('en-US');
    case 'share':
      return significant(value);
    case 'times':
      return `${value.toFixed(2)}x`;
    case 'seconds':
      return `${significant(value)} s`;
    case 'B':
    case 'ms':
    case 'us':
    case 'ns':
      return `${significant(value)} ${unit}`;
  }
}

/** As `formatValue`, to two digits: `1.2M/s`, `460 MB/s`, `0.12 ms`. */
export function formatRough(value: number, unit: Unit): string {
  return formatValue(value, unit).replace(/[\d,.]+/, (digits) => twoDigits(Number(digits.replaceAll(',', ''))));
}

/** `1.3x (1.2-1.5)`, to two digits. Beside a limit, two decimals show on which side it lies. */
export function formatRatio(ratio: number, rounds: Spread | undefined, hasLimit: boolean = false): string {
  const shown = (value: number): string => (hasLimit ? value.toFixed(2) : twoDigits(value));
  const range = rounds === undefined ? 'one round' : `${shown(rounds.min)}-${shown(rounds.max)}`;
  return `${shown(ratio)}x (${range})`;
}

function twoDigits(value: number): string {
  const rounded = Number(value.toPrecision(2));
  return rounded >= 10 || rounded === 0 ? rounded.toLocaleString('en-US') : rounded.toPrecision(2);
}

/** What a target or a check talks about: a ratio has no unit. */
export function formatSubject(value: number, subject: Subject, unit: Unit): string {
  if (subject === 'ratio') return `${value.toFixed(2)}x`;
  const text = formatValue(value, unit);
  return subject === 'difference' ? `baseline ${value < 0 ? '-' : '+'} ${text.replace('-', '')}` : text;
}

/** `1.2 (1.1-1.3)`: the median, and the range of all rounds. */
export function formatSpread({ min, median, max }: Spread, format: (value: number) => string): string {
  return min === max ? format(median) : `${format(median)} (${bare(format(min))}-${bare(format(max))})`;
}

/** Without the unit, which the median has told. */
function bare(text: string): string {
  return text.replace(/\/s$|x$| .*$/, '');
}
