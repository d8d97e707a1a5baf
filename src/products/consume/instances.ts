/**
 * Lets one instance of a consumer run. In a shared store, a lease would need writes while the consumer is idle. So a
 * newcomer asks instead: it sets the metadata of the state stream, and a running instance answers by clearing that.
 */
import { queueMicrotask } from '../../base/event-loop.ts';
import { systemRandom } from '../../base/random.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { Stream } from '../../index.ts';
import { committedEndOf, rangeOf, RangeWatch } from '../../internal.ts';
import type { Consumer } from './consumer.ts';
import type { Journal } from './journal.ts';
import type { Settings } from './options.ts';

/** Milliseconds between two looks at the metadata. */
const INTERVAL = 500;
/** Milliseconds that a newcomer waits for an answer, and their factor after a takeover from a live instance. */
const PATIENCE = 5_000;
const GROWTH = 4;

export function alreadyRunning({ subject }: Settings): MillraceError {
  return new MillraceError('ERR_MILLRACE_LOCKED', `${subject} is already running: stop it first, or use another name`);
}

/** Resolves if no other process runs the consumer, or if this one is stopped meanwhile. */
export async function askForOthers(consumer: Consumer, wasStopped: boolean): Promise<void> {
  const { copies, stopping } = consumer;
  if (wasStopped) {
    const { patience, waited } = (await metadataOf(consumer, copies)) ?? {};
    if ((patience ?? waited) !== undefined) await consumer.source.removeMetadata(copies, ['patience', 'waited']);
    return;
  }
  // Newcomers share an open question. One that asks again after the answer must not hide it from the others.
  const { config } = await consumer.source.store.catalogue.change(consumer.state, ({ metadata }) => ({
    metadata: metadata ?? { question: systemRandom.uint32() },
  }));
  const question = config.metadata?.['question'];
  let [waited, patience] = [0, PATIENCE];
  while (waited < patience) {
    await consumer.source.timers.sleep(INTERVAL, stopping);
    if (stopping.aborted) return;
    if ((await openQuestion(consumer)) !== question) {
      // The question also goes with a deleted state, for which this throws.
      await rangeOf(consumer.state);
      throw alreadyRunning(consumer.settings);
    }
    if ((waited += INTERVAL) >= patience) patience = Number((await metadataOf(consumer, copies))?.['patience'] ?? 0);
  }
  if (waited > PATIENCE)
    await consumer.source.store.catalogue.change(copies, ({ metadata }) => ({ metadata: { ...metadata, waited } }));
}

/** The last newcomer has not waited long enough. What has stalled this instance may now stall that one. */
export async function noteSurvival({ source, copies }: Consumer): Promise<void> {
  await source.store.catalogue.change(copies, ({ metadata }) => ({
    metadata: { ...metadata, patience: GROWTH * Number(metadata?.['waited'] ?? PATIENCE) },
  }));
}

/** Answers newcomers, and ends the consumer when it can go on no longer. The result ends the watch. */
export function watch(consumer: Consumer, journal: Journal): () => void {
  if (consumer.source.isShared) {
    const ended = new AbortController();
    answer(consumer, journal, ended.signal).catch(
      (error: unknown) => consumer.stopping.aborted || consumer.fail(error),
    );
    return () => ended.abort();
  }
  const check = (): void => {
    try {
      consumer.check();
    } catch (error) {
      queueMicrotask(() => consumer.fail(error));
    }
  };
  const watches = [consumer.source.stream, consumer.state].map((stream) => new RangeWatch(stream, check));
  return () => watches.forEach((each) => each.close());
}

async function answer(consumer: Consumer, journal: Journal, ended: AbortSignal): Promise<void> {
  while (!ended.aborted) {
    await consumer.patiently(async () => {
      const hasQuestion = (await openQuestion(consumer)) !== undefined;
      if ((await committedEndOf(consumer.state)) > journal.end) throw consumer.takenOver();
      if (hasQuestion) await consumer.state.configure({ metadata: null });
    });
    await consumer.source.timers.sleep(INTERVAL, ended);
  }
}

async function openQuestion(consumer: Consumer): Promise<unknown> {
  return (await metadataOf(consumer, consumer.state))?.['question'];
}

async function metadataOf({ source }: Consumer, { streamId }: Stream): Promise<Stream['config']['metadata']> {
  return (await source.store.catalogue.describe(streamId))?.config.metadata;
}
