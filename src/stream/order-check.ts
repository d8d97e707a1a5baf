/** The check of a stream's order, for a reader that tells of late records itself. */
import type { ReadOptions } from '../read/read-options.ts';
import { OrderCheck } from '../read/time-order.ts';
import type { ReadStart } from './read-target.ts';
import type { Stream } from './stream.ts';

/** Resolves with the warning, if one is due. */
export type CheckOrder = () => Promise<string | undefined>;

/** Checks the range of a reading and what lies behind it. The warning calls the stream `name`. */
export function orderCheckOf(stream: Stream, name: string, start: ReadStart, options: ReadOptions): CheckOrder {
  const check = new OrderCheck(stream.readParts().context, { streamId: stream.streamId, name }, start, options);
  return () => check.ofRange();
}
