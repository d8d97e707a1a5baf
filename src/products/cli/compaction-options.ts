/** `--compaction name=value`, and how `info` shows such options. */
import { InvalidArgumentError, Option } from 'commander';
import { duration, size } from '../command/text.ts';
import type { CompactionOptions, OpenOptions } from '../../index.ts';
import { COMPACTION_OPTIONS, type CompactionOptionName, TUNING } from '../../limits/compaction-options.ts';
import { bareDurationWarning, readDuration, readSize } from '../../units/quantities.ts';
import { checked } from './arguments.ts';
import { warn } from './output.ts';

type Change = readonly [name: CompactionOptionName, value: number | undefined];

export interface CompactionFlags {
  readonly compaction?: readonly Change[];
}

export function compactionOption(): Option {
  return new Option(
    '--compaction <name=value>',
    'change a compaction option that the store remembers, as in tombstoneRetention=7d or targetBytes=default; ' +
      'can be repeated',
  ).argParser((text, before?: readonly Change[]) => [...(before ?? []), parseChange(text)]);
}

export function tuningOf({ compaction = [] }: CompactionFlags): Partial<OpenOptions> {
  return { [TUNING]: { changes: Object.fromEntries(compaction) } };
}

function parseChange(text: string): Change {
  const [, given = '', value = ''] = /^([^=]*)=(.*\S.*)$/.exec(text) ?? [];
  if (!Object.hasOwn(COMPACTION_OPTIONS, given)) {
    throw new InvalidArgumentError(`Use name=value, with one of ${Object.keys(COMPACTION_OPTIONS).join(', ')}.`);
  }
  const name = given as CompactionOptionName;
  if (value === 'default') return [name, undefined];
  const { unit, least, most } = COMPACTION_OPTIONS[name];
  const isPlain = unit === 'ratio' || unit === 'count' || value === 'Infinity';
  const number = isPlain
    ? Number(value)
    : checked(() => (unit === 'milliseconds' ? readDuration(value, 0) : readSize(value)));
  const doubt = unit === 'milliseconds' && number > 0 ? bareDurationWarning(name, value) : undefined;
  if (doubt !== undefined) warn(doubt, process.argv.includes('--json'));
  if (number >= least && number <= most && (unit !== 'count' || Number.isInteger(number))) return [name, number];
  throw new InvalidArgumentError(`Use a value from ${least} to ${most} (${unit}), or default.`);
}

export function describeCompaction(options: CompactionOptions = {}): [string, string][] {
  return Object.entries(options).map(([name, value]) => {
    const { unit } = COMPACTION_OPTIONS[name as CompactionOptionName];
    const isPlain = value === 0 || unit === 'ratio' || unit === 'count';
    const show = unit === 'milliseconds' ? duration : size;
    return [`compaction.${name}`, Number.isFinite(value) ? (isPlain ? String : show)(value) : 'unlimited'];
  });
}
