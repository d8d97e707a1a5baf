/** Asks whether a process of a shared store runs a consumer, as a newcomer does (products/consume/instances.ts). */
import { systemRandom } from '../base/random.ts';
import type { StreamContext } from '../stream/context.ts';
import { configOf } from '../stream/stream-options.ts';

/** Milliseconds between two looks for the answer, and after which the last instance counts as crashed. */
const INTERVAL = 250;
const PATIENCE = 5_000;

/** A running instance clears the metadata of its state, the stream with this id. */
export async function answersQuestion(
  { coordinator, timers, closing }: StreamContext,
  streamId: number,
): Promise<boolean> {
  const { config } = await coordinator.configureStream(streamId, ({ metadata, ...settings }) =>
    configOf({ metadata: metadata ?? { question: systemRandom.uint32() } }, settings),
  );
  const release = timers.hold();
  try {
    for (let waited = 0; waited < PATIENCE; waited += INTERVAL) {
      await timers.sleep(INTERVAL, closing);
      closing.throwIfAborted();
      const [state] = await coordinator.streams({ streamIds: [streamId] });
      if (state === undefined) return false;
      if (state.config.metadata?.['question'] !== config.metadata?.['question']) return true;
    }
    return false;
  } finally {
    release();
  }
}
