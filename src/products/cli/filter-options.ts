/** The options that select records: `--since`, `--until`, `--key` and `--where`, within `--from` and `--to`. */
import type { Where } from '../../index.ts';
import type { FilterOptions } from '../../internal.ts';
import { readWhere } from '../../text/where-text.ts';
import { exactTime } from '../../units/seconds.ts';
import { areSwapped, type End, type Place, readBound, type Time } from '../../units/place.ts';
import { usageError } from '../command/usage.ts';
import { checked } from './arguments.ts';
import type { Subcommand } from './subcommand.ts';

export interface FilterFlags {
  readonly from?: Place;
  readonly to?: End;
  readonly reverse?: true;
  readonly since?: Time;
  readonly until?: Time;
  readonly key?: string;
  /** After each `--where`, the conditions so far. */
  readonly where?: readonly Where[];
}

/** The command adds `--from` and `--to` itself. */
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
      '--where <field=value>',
      'only JSON objects with this value in a field, such as user.id=7; repeat it for more fields or for other ' +
        'values, or give a JSON object to tell 7 from "7"',
      addWhere,
    )
    .hook('preAction', () => checkRange(command.opts()));
}

function addWhere(text: string, before: readonly Where[] = []): Where[] {
  return [...before, checked(() => readWhere(text, before.at(-1)))];
}

/** Equal bounds are an empty range. */
function checkRange({ from, to, since, until, reverse }: FilterFlags): void {
  if (areSwapped(since, until)) throw usageError('--since must not be after --until: swap them');
  if (reverse !== true && typeof from?.from === 'number' && to !== undefined && from.from > to.to) {
    throw usageError('--from must not be after --to: swap them, or add --reverse');
  }
}

export function filterOptionsOf({ since, until, key, where }: FilterFlags): FilterOptions & Pick<FilterFlags, 'key'> {
  return {
    ...(since && { since: exactTime(Math.min(since.timestamp, until?.timestamp ?? Infinity)) }),
    ...(until && { until: exactTime(until.timestamp) }),
    ...(key !== undefined && { key }),
    ...(where && { where: where.at(-1) }),
  };
}
