/** Remembers which streams were reconfigured lately, so that a poll need not look at the others. */
import type { State } from './state.ts';

const REMEMBERED_MAX = 4096;

export function noteReconfigured(state: State, streamId: number): void {
  state.reconfigurations += 1;
  if (state.reconfigured.push(streamId) > REMEMBERED_MAX) state.reconfigured.shift();
}

/** Since a count of reconfigurations; `all` if some are forgotten. */
export function reconfiguredSince({ reconfigurations, reconfigured }: State, since: number): Set<number> | 'all' {
  const forgotten = reconfigurations - reconfigured.length;
  return forgotten <= since && since <= reconfigurations ? new Set(reconfigured.slice(since - forgotten)) : 'all';
}
