/** Bounds the work in flight for a request's list, which may have a quarter of a million items. */
import { setImmediate } from 'node:timers/promises';
import { sideBySide } from '../../base/side-by-side.ts';

/** High enough that usual requests share their queries, and that a few items which hang hold up no others. */
export const ITEMS_AT_ONCE = 1_024;

/** The answers are in the order of the items. */
export async function answerAll<Item, Answer>(
  items: readonly Item[],
  answer: (item: Item) => Promise<Answer>,
  atOnce: number = ITEMS_AT_ONCE,
): Promise<Answer[]> {
  const answers = new Array<Answer>(items.length);
  let next = 0;
  const work = async (item: Item): Promise<void> => {
    const index = next++;
    // Answers from memory would otherwise block the event loop until the last.
    if (index >= atOnce) await setImmediate();
    answers[index] = await answer(item);
  };
  await sideBySide(items, work, atOnce);
  return answers;
}
