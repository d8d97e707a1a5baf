/** The position of a search as text, which the server and its clients exchange: `timestamp:offset:stream`. */
import type { SearchPosition } from '../../index.ts';

const POSITION = /^(-?\d{1,16}):(-1|\d{1,16}):(.+)$/s;

export function positionText({ timestamp, offset, stream }: SearchPosition): string {
  return `${timestamp}:${offset}:${stream}`;
}

/** A search in this direction that goes on after the returned position begins with the record. */
export function positionBefore({ timestamp, stream, offset }: SearchPosition, reverse: boolean): SearchPosition {
  return { timestamp, stream, offset: offset + (reverse ? 1 : -1) };
}

/** Returns `undefined` if the text is no position. */
export function positionIn(text: string): SearchPosition | undefined {
  const [, time, place, stream = ''] = POSITION.exec(text) ?? [];
  const timestamp = Number(time);
  const offset = Number(place);
  return Number.isSafeInteger(timestamp) && Number.isSafeInteger(offset) ? { timestamp, stream, offset } : undefined;
}
