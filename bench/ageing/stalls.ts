/** Measures stalls in CPU time, which other load on the machine does not lengthen. */
import { closeSync, existsSync, openSync, readSync } from 'node:fs';

const SCHEDULER_STATISTICS = '/proc/thread-self/schedstat';
/** Milliseconds. A stall may seem longer by this much; more frequent samples would add to the measured CPU time. */
const INTERVAL = 4;

/** Returns a function that ends the watch and tells the most milliseconds that this thread ran between two ticks. */
export function watchStalls(): () => number | undefined {
  if (!existsSync(SCHEDULER_STATISTICS)) return () => undefined;
  const descriptor = openSync(SCHEDULER_STATISTICS, 'r');
  const text = Buffer.alloc(64);
  const used = (): number => parseInt(text.toString('latin1', 0, readSync(descriptor, text, 0, text.length, 0))) / 1e6;
  let [last, longest] = [used(), 0];
  const sample = (): void => {
    const now = used();
    [last, longest] = [now, Math.max(longest, now - last)];
  };
  const timer = setInterval(sample, INTERVAL).unref();
  return () => {
    sample();
    clearInterval(timer);
    closeSync(descriptor);
    return longest;
  };
}
