/** Remembers which streams were reconfigured lately, so that a poll need not look at the others. */
import type { State } from './state.ts';

const REMEMBERED_MAX = 4096;

export function noteReconfigured(state: State, streamId: number): void {
  state.reconfigurations += 1;
  if (state.reconfigured.push(streamId) > REMEMBERED_MAX) state.reconfigured.shift();
}

/** Between two counts of reconfigurations; `undefined` if some are forgotten. */
export function reconfiguredStreams(
  { reconfigurations, reconfigured }: State,
  from: number,
  to: number,
): number[] | undefined {
  const forgotten = reconfigurations - reconfigured.length;
  const isKnown = forgotten <= from && from <= to && to <= reconfigurations;
  return isKnown ? reconfigured.slice(from - forgotten, to - forgotten) : undefined;
}
