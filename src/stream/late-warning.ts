/** The process warning for a reading between times in a stream whose timestamps do not ascend. */
import { warn } from '../errors/warnings.ts';
import type { CursorStart, CursorTarget } from '../read/batch-cursor.ts';
import type { ReadOptions } from '../read/read-options.ts';
import { isPromise, type Steps, wait } from '../read/steps.ts';
import { isUnchecked, OrderCheck } from '../read/time-order.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { StreamContext } from './context.ts';

const warnedStores = new WeakSet<StreamContext>();
const uncheckedStores = new WeakSet<StreamContext>();

/** Looks at the batches that it passes on, and then behind their end, until the store has warned once. */
export function* warningOfLateRecords(
  context: StreamContext,
  target: CursorTarget,
  start: CursorStart,
  options: ReadOptions,
  steps: Steps<RecordBatch>,
): Steps<RecordBatch> {
  const check = new OrderCheck(context, target, start, options);
  const tell = (warning: string | undefined): void => {
    if (warning === undefined) return;
    const told = isUnchecked(warning, target.name) ? uncheckedStores : warnedStores;
    if (!told.has(context)) warn(told === warnedStores ? 'MILLRACE_LATE_RECORDS' : 'MILLRACE_ORDER_UNCHECKED', warning);
    told.add(context);
  };
  let [reached, left] = [start.offset, options.limit ?? Infinity];
  const look = (step: ReturnType<typeof steps.next>): typeof step => {
    if (step.done === true || isPromise(step.value) || warnedStores.has(context)) return step;
    tell(check.ofBatch(step.value.first(left)));
    reached = step.value.nextOffset;
    left -= step.value.length;
    return step;
  };
  yield* {
    [Symbol.iterator]: () => ({
      next: (answer: unknown) => look(steps.next(answer)),
      throw: (error: unknown) => look(steps.throw(error)),
      return: () => steps.return(),
    }),
  };
  if (!warnedStores.has(context)) tell(yield* wait(check.ofRest(reached)));
}
