/** `--compaction name=value`, and how `info` shows such options. */
import { InvalidArgumentError, Option } from 'commander';
import { duration, size } from '../command/text.ts';
import { rightSpelling } from '../../errors/option-names.ts';
import type { CompactionOptions, OpenOptions } from '../../index.ts';
import {
  COMPACTION_OPTIONS,
  type CompactionOptionName,
  type CompactionSettings,
  TUNING,
} from '../../limits/compaction-options.ts';
import { readDuration, readSize } from '../../units/quantities.ts';
import { checked } from './arguments.ts';

type Change = readonly [name: CompactionOptionName, value: number | null];

export interface CompactionFlags {
  readonly compaction?: readonly Change[];
}

export function compactionOption(): Option {
  return new Option(
    '--compaction <name=value>',
    'change a compaction option that the store remembers, as in tombstoneRetention=7d or targetBytes=default; ' +
      'can be repeated',
  ).argParser(addChange);
}

function addChange(text: string, before: readonly Change[] = []): readonly Change[] {
  const [name, value] = parseChange(text);
  if (before.some(([other, its]) => other === name && its !== value)) {
    throw new InvalidArgumentError(`Give ${name} only one value.`);
  }
  return [...before, [name, value]];
}

export function tuningOf({ compaction = [] }: CompactionFlags): Omit<OpenOptions, 'dir'> {
  return { [TUNING]: { changes: Object.fromEntries(compaction) } };
}

function parseChange(text: string): Change {
  const [, given = '', value = ''] = /^([^=]*)=(.*\S.*)$/.exec(text) ?? [];
  if (!Object.hasOwn(COMPACTION_OPTIONS, given)) {
    const fix = rightSpelling(given, new Set(Object.keys(COMPACTION_OPTIONS)));
    throw new InvalidArgumentError(`Use name=value: ${fix}.`);
  }
  const name = given as CompactionOptionName;
  if (value === 'default') return [name, null];
  const { unit, least, most } = COMPACTION_OPTIONS[name];
  const isPlain = unit === 'ratio' || unit === 'count' || value === 'Infinity';
  const number = isPlain
    ? Number(value)
    : checked(() => (unit === 'milliseconds' ? readDuration(value, 0) : readSize(value)));
  if (number >= least && number <= most && (unit !== 'count' || Number.isInteger(number))) return [name, number];
  throw new InvalidArgumentError(`Use a value from ${least} to ${most} (${unit}), or default.`);
}

export function describeCompaction(options: CompactionOptions = {}): [string, string][] {
  return Object.entries(options as Partial<CompactionSettings>).map(([name, value]) => {
    const { unit } = COMPACTION_OPTIONS[name as CompactionOptionName];
    const isPlain = value === 0 || unit === 'ratio' || unit === 'count';
    const show = unit === 'milliseconds' ? duration : size;
    return [`compaction.${name}`, Number.isFinite(value) ? (isPlain ? String : show)(value) : 'unlimited'];
  });
}
