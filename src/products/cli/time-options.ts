/** `--since` and `--until`, and what any option that takes a time was read as. */
import { Option } from 'commander';
import type { TimeOptions } from '../../internal.ts';
import type { Place, Time } from '../../units/place.ts';
import { parseTime } from './arguments.ts';
import { warn } from './output.ts';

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

/** `times` are by the names of their options. All that are local share one warning. */
export function warnOfReadings(times: Readonly<Record<string, Omit<Place, 'from'> | undefined>>, json: boolean): void {
  const local: string[] = [];
  for (const [name, given] of Object.entries(times)) {
    if (given?.reading !== undefined) warn(`--${name} is read as ${given.reading}`, json);
    if (given?.localInstant !== undefined) local.push(`--${name} is read as ${given.localInstant}`);
  }
  if (local.length === 0) return;
  warn(`${local.join(', and ')}: a time without a zone is local here, but UTC for ingest, so add Z or an offset`, json);
}

export function timeOptionsOf({ since, until }: TimeFlags): TimeOptions {
  return { ...(since && { since: since.timestamp }), ...(until && { until: until.timestamp }) };
}
