/** How far consumers have come, in stores whose logs carry no tracking. */
import { MillraceError } from '../../errors/millrace-error.ts';
import { REFERENCES_MAX } from '../../limits/limits.ts';
import { isMarker } from '../../record/offset-markers.ts';
import { surplusDateMarkers } from '../../record/tracking-eviction.ts';
import type { StreamRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import { checkInteger, checkTrackingReference } from './checks.ts';
import { decide, findStreamRow, type Decision } from './decision.ts';

/** `nextOffset`: the high watermark, where events that are not applied yet will raise it. */
export function storeOffsets(
  state: State,
  streamId: number,
  offsets: ReadonlyMap<string, number | undefined>,
  nextOffset?: number,
): Decision<void> {
  const stream = findStreamRow(state, streamId);
  const end = state.feeds.endOf({ streamId, nextOffset: nextOffset ?? stream.nextOffset });
  const [held, dates] = [new Map<string, number>(), new Map<string, number>()];
  const groupOf = (reference: string): Map<string, number> => (isMarker(reference) ? dates : held);
  for (const [reference, offset] of stream.consumers) groupOf(reference).set(reference, offset);
  const changed = new Set<string>();
  const change = (reference: string, offset: number | undefined): void => {
    if (offset === undefined) groupOf(reference).delete(reference);
    else groupOf(reference).set(reference, offset);
    if (offset === stream.consumers.get(reference)) changed.delete(reference);
    else changed.add(reference);
  };
  for (const [reference, given] of offsets) {
    checkTrackingReference(reference);
    const offset = given !== undefined && given < 0 ? undefined : given;
    if (offset !== undefined) checkInteger(offset, "a consumer's offset");
    if (offset !== undefined && offset >= end) throw beyondEnd(streamId, end, reference, offset);
    change(reference, offset);
  }
  // Those below the log start make room when the event is applied.
  const count = [...held.values()].filter((offset) => offset >= stream.firstOffset).length;
  if (count > REFERENCES_MAX) throw tooMany(streamId, count);
  const room = REFERENCES_MAX - held.size;
  for (const reference of surplusDateMarkers(dates, stream.firstOffset, room)) change(reference, undefined);
  if (changed.size === 0) return decide(undefined);
  const stored = [...held, ...dates]
    .filter(([name]) => changed.has(name))
    .map(([reference, offset]) => ({ reference, offset }));
  const removed = [...changed].filter((reference) => !groupOf(reference).has(reference));
  return decide(undefined, { type: 'offsetsStored', streamId, stored, removed });
}

/** From the log start on, unless those below it are asked for too. */
export function trackedOffsets({ consumers, firstOffset }: StreamRow, belowStart: boolean): Map<string, number> {
  return new Map(
    [...consumers].filter(([reference, offset]) => (belowStart ? !isMarker(reference) : offset >= firstOffset)),
  );
}

function beyondEnd(streamId: number, nextOffset: number, reference: string, offset: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `consumer ${reference} cannot be at offset ${offset}: stream ${streamId} holds offsets below ${nextOffset}`,
    { details: { streamId, offset, nextOffset } },
  );
}

function tooMany(streamId: number, count: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_TOO_MANY_REFERENCES',
    `stream ${streamId} would have ${count} references, above the maximum of ${REFERENCES_MAX}: delete some first`,
    { details: { streamId, count, limit: REFERENCES_MAX } },
  );
}
