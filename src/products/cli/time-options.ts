/** `--since` and `--until`. */
import { Option } from 'commander';
import type { TimeOptions } from '../../internal.ts';
import type { Time } from '../../units/place.ts';
import { parseTime } from './arguments.ts';

export interface TimeFlags {
  readonly since?: Time;
  readonly until?: Time;
}

export function sinceOption(): Option {
  const help = 'only records with this timestamp or a later one: milliseconds or a date, with or without @';
  return new Option('--since <time>', help).argParser(parseTime);
}

export function untilOption(): Option {
  return new Option('--until <time>', 'only records with an earlier timestamp than this').argParser(parseTime);
}

export function timeOptionsOf({ since, until }: TimeFlags): TimeOptions {
  return { ...(since && { since: since.timestamp }), ...(until && { until: until.timestamp }) };
}
