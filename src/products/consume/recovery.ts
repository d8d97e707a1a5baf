/** Takes over a consumer's stored state, and brings it in line with what has happened since. */
import { SINGLE_VERSIONS } from '../../base/format-versions.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { parseSummary, rangeOf } from '../../internal.ts';
import { Backlog } from './backlog.ts';
import { isSuspect, levelAfterCrash, suspected } from './caution.ts';
import type { Consumer } from './consumer.ts';
import { openDeadLetters } from './dead-letters.ts';
import { DUE, KIND, type QueueState, type Summary } from './format.ts';
import { alreadyRunning, askForOthers } from './instances.ts';
import { Journal } from './journal.ts';
import { incomplete } from './loading.ts';
import { firstPlace, followOffset, storedOffset } from './moves.ts';
import { Queue } from './queue.ts';
import { countEntries } from './trees.ts';

export interface Takeover {
  readonly journal: Journal;
  /** Absent for a new consumer. */
  readonly before: Summary | undefined;
}

/** Fences out every earlier instance. `undefined` if the consumer was stopped first. */
export async function takeLease(consumer: Consumer, isResumed: boolean): Promise<Takeover | undefined> {
  const { source, settings, state, copies } = consumer;
  const { durableOffset, nextOffset } = await rangeOf(state);
  const ends = { state: durableOffset, copies: (await rangeOf(copies)).durableOffset };
  const last = ends.state === 0 ? undefined : await state.get(ends.state - 1);
  const before = last && (parseSummary(last) as Summary);
  if (source.isShared && before !== undefined) await askForOthers(consumer, before.phase === 'stopped');
  if (consumer.stopping.aborted) return undefined;
  const { name: deadLetter } = await openDeadLetters(consumer);
  const offset = before?.offset ?? (await storedOffset(consumer)) ?? (await firstPlace(consumer)) - 1;
  const fresh = { version: SINGLE_VERSIONS.consumerState, reference: settings.reference, waiting: 0, deadLetters: 0 };
  // Until the queues are recovered, a crash must not turn the records that a shutdown interrupted into suspects.
  const phase = before?.phase === 'running' ? 'running' : 'paused';
  const known = before ?? { ...fresh, caution: 0, epoch: consumer.epoch };
  const journal = new Journal(consumer, { ...known, offset, phase, deadLetter }, ends);
  // In a local store, the lock fences out other processes. An earlier instance in this one may have left a save behind.
  const needsNoFence = !source.isShared && !isResumed && nextOffset === durableOffset;
  if (needsNoFence && before !== undefined && (before.deadLetter ?? deadLetter) === deadLetter) journal.sleep();
  await journal.flush().catch((error: unknown) => {
    throw isMillraceError(error, 'ERR_MILLRACE_LEASE_LOST') ? alreadyRunning(settings) : error;
  });
  return { journal, before };
}

export async function recover(consumer: Consumer, { journal, before }: Takeover, isResumed: boolean): Promise<Backlog> {
  const { summary } = journal;
  const backlog = new Backlog(consumer, journal, await readQueues(consumer, summary));
  const wasMoved = await consumer.source.wasMoved(consumer.copies);
  backlog.resume(await followOffset({ consumer, journal, backlog, wasMoved }));
  journal.storesOffset = true;
  if (consumer.settings.retryWaiting && !isResumed)
    for (const queue of backlog.queues.values()) if (queue.due) backlog.update(queue, { due: DUE.now });
  const hasCrashed = before?.phase === 'running' && !isResumed;
  const running = [...backlog.queues.values()].filter(({ isRunning }) => isRunning);
  const [suspect, ...others] = running.filter(isSuspect);
  const afterCrash = (queue: Queue): Partial<QueueState> =>
    queue === suspect && others.length === 0
      ? { attempts: queue.attempts + 1, due: DUE.afterCrash }
      : suspected(queue, summary.caution);
  for (const queue of running) backlog.update(queue, { ...(hasCrashed && afterCrash(queue)), isRunning: false });
  summary.caution = hasCrashed ? levelAfterCrash(summary.caution) : 0;
  summary.phase = 'running';
  await journal.flush();
  if (wasMoved) await consumer.source.clearMove(consumer.copies);
  return backlog;
}

async function readQueues(consumer: Consumer, { waiting }: Summary): Promise<Map<string, Queue>> {
  const queues = new Map<string, Queue>();
  for await (const batch of waiting === 0 ? [] : consumer.state.readBatches()) {
    for (const { key, value } of batch) {
      if (key?.toString('latin1', 0, 1) !== KIND.queue) continue;
      const id = key.toString('latin1', 1);
      if (value === null) queues.delete(id);
      else queues.set(id, Object.assign(new Queue(id), JSON.parse(String(value)) as QueueState));
    }
  }
  let found = 0;
  for (const queue of queues.values()) found += queue.onDisk = countEntries(queue.trees);
  if (found !== waiting) throw incomplete(consumer);
  return queues;
}
