/** The filter of a read or a search as query parameters. */
import type { FilterOptions } from '../../../internal.ts';
import { whereText } from '../../../text/where-text.ts';
import { boundOf, timeText } from '../../../units/place.ts';
import type { Filter } from '../store-access.ts';

/** A filter option that the query lacks is a type error, so that no server is asked without it. */
type FilterQuery = Record<keyof FilterOptions, string | readonly string[] | undefined>;

export function filterQuery({ since, until, key, where, contains }: Filter): FilterQuery {
  return {
    since: since === undefined ? undefined : timeText(boundOf(since)),
    until: until === undefined ? undefined : timeText(boundOf(until)),
    key,
    where: where && whereText(where),
    contains,
  };
}
