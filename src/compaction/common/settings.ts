/** Checks the options of compaction at open, and fills in their defaults. */
import { invalid, shown } from '../../errors/argument-checks.ts';
import { checkOptionNames } from '../../errors/option-names.ts';
import {
  COMPACTION_OPTIONS,
  type CompactionOptions,
  type CompactionSettings,
} from '../../limits/compaction-options.ts';
import { type MemoryPlan, NO_BUDGET } from '../../limits/memory-budget.ts';
import { toBytes, toMilliseconds } from '../../units/values.ts';

export type { CompactionOptions, CompactionSettings };

const SECOND = 1_000;
/**
 * The longest time that a job may need to read its inputs at `bytesPerSecond`. Its outputs are reserved for an hour,
 * which leaves half an hour for everything else.
 */
const JOB_TIME_MAX = 30 * 60 * SECOND;

type OptionName = keyof CompactionSettings;
const NAMES = Object.keys(COMPACTION_OPTIONS) as OptionName[];
const NAME_SET: ReadonlySet<string> = new Set(NAMES);

/** Pairs of options of which the first must not exceed the second. */
const ORDERED: readonly (readonly [OptionName, OptionName])[] = [
  ['minFirstGenerationAge', 'maxFirstGenerationAge'],
  ['minAge', 'maxAge'],
  ['targetBytes', 'maxBytes'],
  ['minInputs', 'maxInputs'],
];

/** Fills in the defaults. Throws `ERR_MILLRACE_INVALID_ARGUMENT` for invalid or contradictory options. */
export function compactionSettings(
  options: CompactionOptions = {},
  memory: MemoryPlan = NO_BUDGET,
): CompactionSettings {
  checkOptionNames(options, NAME_SET, 'open', 'compaction.');
  const entries = NAMES.map((name): [OptionName, number] => [name, checked(name, options[name])]);
  const settings = Object.fromEntries(entries) as Record<OptionName, number>;
  if (!isSet(options.jobBytes)) settings.jobBytes = Math.min(settings.jobBytes, memory.mergeBytes);
  if (!isSet(options.maxConcurrentJobs)) {
    const fitting = Math.max(1, Math.floor(memory.mergeBytes / settings.jobBytes));
    settings.maxConcurrentJobs = Math.min(settings.maxConcurrentJobs, fitting);
  }
  for (const [smaller, larger] of ORDERED) {
    if (settings[smaller] <= settings[larger]) continue;
    const values = `${settings[smaller]} and ${settings[larger]}`;
    throw invalid(`compaction.${smaller} must not exceed compaction.${larger}, got ${values}`);
  }
  const slowest = (settings.maxBytes * settings.maxConcurrentJobs * SECOND) / settings.bytesPerSecond;
  if (slowest > JOB_TIME_MAX) {
    const rate = `compaction.bytesPerSecond is ${settings.bytesPerSecond} for ${settings.maxConcurrentJobs} jobs`;
    throw invalid(
      `${rate}: a job of compaction.maxBytes (${settings.maxBytes}) would take ${slowest} ms; lower maxBytes`,
    );
  }
  if (settings.heartbeat * 2 > settings.lease) {
    const values = `compaction.heartbeat is ${settings.heartbeat} and compaction.lease ${settings.lease}`;
    throw invalid(`${values}: the lease must last at least two heartbeats, so that one may fail`);
  }
  return settings;
}

/** Whether an option has a value: `null` asks for the default. */
export function isSet(option: unknown): boolean {
  return option !== undefined && option !== null;
}

function checked(name: OptionName, given: unknown): number {
  const { default: fallback, least, most, unit } = COMPACTION_OPTIONS[name];
  if (!isSet(given)) return fallback;
  const convert = unit === 'milliseconds' ? toMilliseconds : toBytes;
  const value: unknown = unit === 'ratio' || unit === 'count' ? given : convert(`compaction.${name}`, given);
  const whole = unit === 'ratio' || value === Infinity || Number.isSafeInteger(value);
  if (typeof value === 'number' && whole && value >= least && value <= most) return value;
  throw invalid(`option compaction.${name} must be a number from ${least} to ${most} (${unit}), not ${shown(value)}`);
}
