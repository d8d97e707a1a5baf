/** The options that select records: `--since`, `--until`, `--key` and `--where`. */
import { Option } from 'commander';
import type { Where } from '../../index.ts';
import type { FilterOptions } from '../../internal.ts';
import { readWhere } from '../../text/where-text.ts';
import { readBound, type Time } from '../../units/place.ts';
import { checked } from './arguments.ts';

export interface FilterFlags {
  readonly since?: Time;
  readonly until?: Time;
  readonly key?: string;
  /** After each `--where`, the conditions so far. */
  readonly where?: readonly Where[];
}

export function sinceOption(): Option {
  const help = 'only records with this timestamp or a later one: milliseconds, a date, or a duration ago such as 1h';
  return new Option('--since <time>', help).argParser(parseBound);
}

export function untilOption(): Option {
  return new Option('--until <time>', 'only records with an earlier timestamp than this').argParser(parseBound);
}

export function keyOption(): Option {
  return new Option('--key <text>', 'only records with this key');
}

export function whereOption(): Option {
  const help =
    'only JSON objects with this value in a field, such as user.id=7; repeat it for more fields or for other values, ' +
    'or give a JSON object to tell 7 from "7"';
  const parse = (text: string, before: Where[] = []): Where[] => [
    ...before,
    checked(() => readWhere(text, before.at(-1))),
  ];
  return new Option('--where <field=value>', help).argParser(parse);
}

export function filterOptionsOf({ since, until, key, where }: FilterFlags): FilterOptions & Pick<FilterFlags, 'key'> {
  return {
    ...(since && { since: since.timestamp }),
    ...(until && { until: until.timestamp }),
    ...(key !== undefined && { key }),
    ...(where && { where: where.at(-1) }),
  };
}

function parseBound(text: string): Time {
  return checked(() => readBound(text));
}
