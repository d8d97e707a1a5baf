/** A consumer from its start to its last save. */
import { onAbort } from '../../base/abort-listeners.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { Store } from '../../index.ts';
import { type ConsumerSource, rangeOf, type ReadStart } from '../../internal.ts';
import type { Overdue } from './attempts.ts';
import { Caution } from './caution.ts';
import { Consumer, isOutage } from './consumer.ts';
import { Dispatcher } from './dispatcher.ts';
import { alreadyRunning, noteSurvival, watch } from './instances.ts';
import type { Settings } from './options.ts';
import { type Takeover, takeLease, recover } from './recovery.ts';
import { Retries } from './retries.ts';
import { Saver } from './saver.ts';
import { onUncaught } from './uncaught.ts';

/** Milliseconds that a stop waits for the store without progress, once the handlers have ended. */
const STOP_PATIENCE = 15_000;
/** Milliseconds between a standby's tries. They cost nothing while the consumer runs in the same store. */
const STANDBY_INTERVAL = { here: 100, elsewhere: 2_000 } as const;

/** What this process knows of a consumer. It outlasts the call while handlers are overdue. */
interface Instance {
  isRunning: boolean;
  /** Whether it has had its turn. */
  hasLeased: boolean;
  /** It goes on after a truncation, which is no crash. */
  isResumed: boolean;
  consumer?: Consumer;
  readonly overdue: Overdue;
}

const INSTANCES = new WeakMap<Store, Map<string, Instance>>();

export async function runConsumer(source: ConsumerSource, settings: Settings): Promise<void> {
  const instances = INSTANCES.get(source.store) ?? new Map<string, Instance>();
  const id = `${source.stream.streamId} ${settings.reference}`;
  const signal = settings.signal ?? new AbortController().signal;
  const isStopped = (): boolean => signal.aborted;
  /** The one that a standby waits for, or its own last try. */
  let earlier: Instance | undefined;
  if (settings.standby && source.isHandedOver) {
    const advice = 'one on another disk runs beside it, so stop the old instance before you start the new one';
    warn('MILLRACE_CONSUMER_STANDBY', `${settings.subject} stands by only for instances in its own store: ${advice}`);
  }
  const release = source.timers.hold();
  try {
    do {
      const { isRunning = false, overdue = new Map() as Overdue } = instances.get(id) ?? {};
      const instance: Instance = { isRunning: true, hasLeased: false, isResumed: false, overdue };
      try {
        source.stream.checkReadable();
        if (isRunning) throw alreadyRunning(settings);
        INSTANCES.set(source.store, instances.set(id, instance));
        // It would begin again at the first record.
        if (earlier?.consumer !== undefined)
          await untilPatienceEnds(checkExists(earlier.consumer), { source, settings }, signal);
        while (!isStopped() && (await runOnce(source, settings, instance)) === 'truncated') instance.isResumed = true;
        return;
      } catch (error) {
        if (!settings.standby || !mayPass(source, instance, error) || (isStopped() && instance.hasLeased)) throw error;
        if (isRunning || instance.consumer !== undefined) earlier = instances.get(id);
      } finally {
        instance.isRunning = false;
        if (!isRunning && overdue.size === 0) instances.delete(id);
      }
      await source.timers.sleep(STANDBY_INTERVAL[isRunning ? 'here' : 'elsewhere'], signal);
    } while (!isStopped());
  } finally {
    release();
  }
}

function mayPass(source: ConsumerSource, { consumer }: Instance, error: unknown): boolean {
  if (isMillraceError(error, 'ERR_MILLRACE_LEASE_LOST')) return consumer?.isTakenOver === true;
  return isMillraceError(error, 'ERR_MILLRACE_LOCKED') ? source.store.failure === undefined : isOutage(source, error);
}

async function runOnce(source: ConsumerSource, settings: Settings, instance: Instance): Promise<'truncated' | 'ended'> {
  const consumer = await untilPatienceEnds(Consumer.open(source, settings), { source, settings }, settings.signal);
  instance.consumer = consumer;
  const cleanups = [
    whenAborted(source.closing, consumer.fail),
    whenAborted(settings.signal, (reason) => consumer.stop(reason)),
    onUncaught(() => consumer.suspectHandlers()),
  ];
  try {
    await untilPatienceEnds(runUntilStopped(consumer, instance), consumer, consumer.stopping);
    return 'ended';
  } catch (error) {
    await unlessTruncated(consumer, error);
    return 'truncated';
  } finally {
    for (const cleanup of cleanups) cleanup();
    consumer.end();
  }
}

/** In an outage, a call of the store may wait for ever. A stop must not. */
function untilPatienceEnds<T>(
  work: Promise<T>,
  consumer: Pick<Consumer, 'source' | 'settings'> & Partial<Pick<Consumer, 'handlersEnded' | 'progressed' | 'state'>>,
  stopping: AbortSignal | undefined,
): Promise<T> {
  const { source, progressed, state } = consumer;
  const ends = async (): Promise<boolean> => {
    const next = Promise.race([work.then(() => true), ...(progressed === undefined ? [] : [progressed.wait()])]);
    return (await finishesWithin(next, STOP_PATIENCE, source.timers)) && ((await next) ?? ends());
  };
  const wait = async (): Promise<void> => {
    await consumer.handlersEnded?.();
    if (await source.hurry(ends())) return;
    if (state !== undefined) source.abandonSave(state);
    const cause = `could not save its stop, because the store has not answered for ${STOP_PATIENCE / 1_000} s`;
    const message = `${consumer.settings.subject} ${cause}: the records since its last save may run again`;
    throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', message);
  };
  return new Promise((resolve, reject) => {
    void work.then(resolve, reject).finally(whenAborted(stopping, () => void wait().catch(reject)));
  });
}

async function unlessTruncated(consumer: Consumer, error: unknown): Promise<void> {
  // A read that begins just after a truncation finds its start beyond the end.
  const codes = ['ERR_MILLRACE_STREAM_TRUNCATED', 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE'] as const;
  if (consumer.isTruncated && codes.some((code) => isMillraceError(error, code))) return;
  if (isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) await checkExists(consumer);
  throw error;
}

/** Names the source or the consumer, because the caller knows nothing of the consumer's own streams. */
async function checkExists(consumer: Consumer): Promise<void> {
  const state = await consumer.source.store.catalogue.describe(consumer.state.streamId);
  await rangeOf(consumer.source.stream);
  if (state === undefined) throw consumer.lost('was deleted');
}

async function runUntilStopped(consumer: Consumer, instance: Instance): Promise<void> {
  const takeover = await takeLease(consumer, instance.isResumed);
  if (takeover !== undefined) {
    const [{ journal }, { closing }] = [takeover, consumer.source];
    const enter = (phase: 'paused' | 'stopped'): Promise<void> => {
      // An orderly stop after an uncaught error counts as a crash, so that its record is found.
      journal.summary.phase = consumer.suspected.size > 0 ? 'running' : phase;
      return journal.flush().catch(consumer.fail);
    };
    instance.hasLeased = true;
    // At once, because a shutdown may not wait for the handlers.
    onAbort(consumer.stopping, () => void enter(closing.aborted ? 'stopped' : 'paused'));
    whenAborted(consumer.ended, watch(consumer, journal));
    whenAborted(consumer.ended, consumer.guardOffset());
    await handleRecords(consumer, takeover, instance).catch(consumer.fail);
    await enter('stopped');
    if (consumer.isTakenOver) await noteSurvival(consumer).catch(consumer.fail);
  }
  consumer.throwIfFailed();
}

async function handleRecords(consumer: Consumer, takeover: Takeover, { isResumed, overdue }: Instance): Promise<void> {
  const { source, feed, stopping: signal } = consumer;
  const { reference, filter } = consumer.settings;
  const { summary } = takeover.journal;
  const backlog = await recover(consumer, takeover, isResumed);
  const [caution, retries] = [new Caution(summary), new Retries(consumer, summary)];
  const saver = new Saver(consumer, backlog, takeover.journal, caution);
  const dispatcher = new Dispatcher({ consumer, backlog, saver, caution, retries, overdue });
  const { onCaughtUp, looked } = dispatcher;
  const { skipped } = backlog;
  const options = { ...filter, from: { reference }, follow: true, skipped, signal, onCaughtUp };
  // Without a position, a feed would take the consumer for a new one, which has missed nothing.
  const from = takeover.before !== undefined && summary.offset < 0 ? 0 : options.from;
  // Without a stored offset, the read of a stream silently starts behind what a trim has removed since the recovery.
  const started = ({ firstOffset }: ReadStart): void => {
    if (summary.offset < 0) for (const gap of backlog.unfinishedIn(0, firstOffset)) consumer.missed(...gap);
  };
  await dispatcher.run(
    feed?.readBatchesFor(reference, { ...options, from }, { looked }) ??
      source.stream.readWatched(options, { started, placeWatch: { looked, storesPlace: true } }),
  );
  await saver.saveIfDue('stop');
}

function whenAborted(signal: AbortSignal | undefined, action: (reason: unknown) => void): () => void {
  if (signal?.aborted === true) action(signal.reason);
  return signal === undefined ? (): void => undefined : onAbort(signal, () => action(signal.reason));
}
