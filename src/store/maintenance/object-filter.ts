/** Which objects `store.objects` lists, checked before any backend sees it. */
import type { ObjectFilter, ObjectState } from '../../coordinator/coordinator.ts';
import { flag, invalid, optional, shown } from '../../errors/argument-checks.ts';
import { checkOptionNames, copyOptions } from '../../errors/option-names.ts';
import { checkTimeUnit } from '../../units/seconds.ts';
import { type SizeInput, type TimeInput, toBytes, toTimestamp } from '../../units/values.ts';

/** Which objects `store.objects` lists. */
export interface ObjectListOptions extends Omit<ObjectFilter, 'maxBytes' | 'committedBefore'> {
  /** The largest size, inclusive. */
  readonly maxBytes?: SizeInput;
  /** Coordinator time by which they were committed, inclusive. */
  readonly committedBefore?: TimeInput;
}

export const OBJECT_STATES: readonly ObjectState[] = ['committed', 'reserved', 'deleting', 'gone'];

const NUMBERS = ['maxGeneration', 'maxBytes', 'committedBefore', 'limit'] as const;
const NAMES: ReadonlySet<string> = new Set(['state', 'unclaimed', 'after', ...NUMBERS]);

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming the option. */
export function checkObjectFilter(options: ObjectListOptions): ObjectFilter {
  checkOptionNames(options, NAMES, 'store.objects');
  const { maxBytes, committedBefore, ...others } = copyOptions(options, NAMES);
  checkTimeUnit('committedBefore', committedBefore);
  const filter = {
    ...others,
    ...(maxBytes !== undefined && { maxBytes: toBytes('maxBytes', maxBytes) }),
    ...(committedBefore !== undefined && { committedBefore: toTimestamp(committedBefore) }),
  };
  const { state, after } = filter;
  if (state !== undefined && !OBJECT_STATES.includes(state)) {
    throw invalid(`option state must be one of ${OBJECT_STATES.join(', ')}, not ${shown(state)}`);
  }
  if (after !== undefined && typeof after !== 'string') throw invalid('option after must be an object key');
  flag('unclaimed', filter.unclaimed);
  for (const name of NUMBERS) optional(name, filter[name], 0, Number.MAX_SAFE_INTEGER);
  return filter;
}
