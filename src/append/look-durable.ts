/**
 * Waits for durability with open eyes. To wake a thread that sleeps in its event loop takes 15-25 us, beside a sync of
 * 75-100: where the last wait was short, as with one append after the other on a fast disk, the word is looked at once
 * a turn of the event loop instead. Whatever else there is to do goes on in between.
 */
import type { Clock } from '../base/clock.ts';
import { setImmediate } from '../base/event-loop.ts';
import type { LaneWords } from '../ring/lane-words.ts';
import type { WaitDurable } from './durability.ts';

/** A wait of so many milliseconds was short, and is not looked for longer. */
const SHORT = 0.25;

/** For one wait at a time. `hasProcessor`: whether looking keeps no other thread of the store from its work. */
export function lookBeforeWaiting(clock: Clock, hasProcessor: () => boolean): WaitDurable {
  let wasShort = false;
  let begun = 0;
  // Created once: in the bundle, creating a named closure costs a call of `Object.defineProperty`.
  const ended = (): void => {
    wasShort = clock.monotonic() - begun < SHORT;
  };
  const lookSoon = (words: LaneWords, seen: number, resolve: (value: unknown) => void): void => {
    setImmediate(() => {
      ended();
      if (words.durableBlocks(seen) > seen) resolve(undefined);
      // Of a failure the thread hears by a message: to call the wait over would have it wait again, and hear nothing.
      else if (wasShort && !words.failed && hasProcessor()) lookSoon(words, seen, resolve);
      else resolve(words.waitDurable(seen));
    });
  };
  return (words, seen) => {
    begun = clock.monotonic();
    if (!wasShort || !hasProcessor()) return words.waitDurable(seen)?.then(ended);
    if (words.durableBlocks(seen) > seen) return undefined;
    return new Promise((resolve) => {
      lookSoon(words, seen, resolve);
    });
  };
}
