/** The options `--since`, `--until`, `--key`, `--where` and `--contains`, within `--from` and `--to`. */
import type { Where } from '../../index.ts';
import { testsOf } from '../../text/conditions.ts';
import { readWhere } from '../../text/where-text.ts';
import { exactTime } from '../../units/seconds.ts';
import { areSwapped, type End, type Place, readBound, type Time } from '../../units/place.ts';
import { usageError } from '../command/usage.ts';
import { checked } from './arguments.ts';
import type { Filter } from './store-access.ts';
import type { Subcommand } from './subcommand.ts';

export interface FilterFlags {
  readonly prefix?: string;
  readonly from?: Place;
  readonly to?: End;
  readonly reverse?: true;
  readonly since?: Time;
  readonly until?: Time;
  readonly key?: string;
  /** After each `--where`, the conditions so far. */
  readonly where?: readonly Where[];
  readonly contains?: readonly string[];
}

/** The command adds `--prefix`, `--from` and `--to` itself. */
export function withFilterOptions(command: Subcommand): Subcommand {
  const parseBound = (text: string): Time => checked(() => readBound(text));
  return command
    .option(
      '--since <time>',
      'only records with this timestamp or a later one: milliseconds, a date, or a duration ago such as 1h',
      parseBound,
    )
    .option('--until <time>', 'only records with an earlier timestamp than this', parseBound)
    .option('--key <text>', 'only records with this key')
    .option(
      '--where <condition>',
      'only JSON objects with such a field: user.id=7, level!=30, level>=50 (also >, <, <=), city=[Oslo,Bern], ' +
        'msg~timeout (contains), err=* (exists) or err!=*; quote it for the shell, and repeat it for more ' +
        'conditions; a value in quotes is taken as it is, and a JSON object tells 7 from "7"',
      addWhere,
    )
    .option(
      '--contains <text>',
      'only records with this text anywhere in their value, also if JSON escapes it; letter case counts; repeat ' +
        'it to require more texts',
      addText,
    )
    .hook('preAction', () => checkRange(command.opts()));
}

function addWhere(text: string, before: readonly Where[] = []): Where[] {
  return [...before, checked(() => readWhere(text, before.at(-1)))];
}

function addText(text: string, before: readonly string[] = []): string[] {
  const texts = [...before, text];
  checked(() => testsOf(undefined, texts));
  return texts;
}

/** Equal bounds are an empty range. */
function checkRange({ prefix, from, to, since, until, reverse }: FilterFlags): void {
  if (prefix?.endsWith('*') === true) throw usageError('--prefix is not a pattern: leave out the * at its end');
  if (areSwapped(since, until)) throw usageError('--since must not be after --until: swap them');
  if (reverse !== true && typeof from?.from === 'number' && to !== undefined && from.from > to.to) {
    throw usageError('--from must not be after --to: swap them, or add --reverse');
  }
}

export function filterOptionsOf(flags: FilterFlags): Filter {
  const { since, until, key, where, contains } = flags;
  return {
    ...(since && { since: exactTime(Math.min(since.timestamp, until?.timestamp ?? Infinity)) }),
    ...(until && { until: exactTime(until.timestamp) }),
    ...(key !== undefined && { key }),
    ...(where && { where: where.at(-1) }),
    ...(contains && { contains }),
  };
}
