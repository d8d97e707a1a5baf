/** The position of a search as text, which the server and its clients exchange: `timestamp:offset:stream`. */
import type { SearchPosition } from '../../index.ts';

const POSITION = /^(-?\d{1,16}):(-1|\d{1,16}):(.+)$/s;

export function positionText({ timestamp, offset, stream }: SearchPosition): string {
  return `${timestamp}:${offset}:${stream}`;
}

/** Returns `undefined` if the text is no position. */
export function positionIn(text: string): SearchPosition | undefined {
  const [, time, place, stream = ''] = POSITION.exec(text) ?? [];
  const timestamp = Number(time);
  const offset = Number(place);
  return Number.isSafeInteger(timestamp) && Number.isSafeInteger(offset) ? { timestamp, stream, offset } : undefined;
}
