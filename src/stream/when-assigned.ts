/** Orders a call that names an offset of its stream, which earlier calls may have yet to append or to truncate. */
import type { AffectsOffset } from './call-order.ts';
import type { StreamContext } from './context.ts';
import type { StreamState } from './tail.ts';

/** Makes the call in its turn, and after the appends that wait for room if it names one of their records. */
export function whenAssigned<T>(
  context: StreamContext,
  stream: StreamState,
  offset: number,
  call: () => Promise<T>,
  affects?: AffectsOffset,
): Promise<T> {
  const inTurn = (): Promise<T> => {
    const placed = context.tail.whenPlaced(stream, offset);
    return placed === undefined ? call() : context.order.after(stream, placed, call, affects);
  };
  return context.order.run([stream], inTurn, { affects });
}
