/** A consumer that runs beside a test. */
import type { TestContext } from 'node:test';
import type { ConsumerOffset, Feed, Store, Stream, StreamRecord } from '../../src/index.ts';
import { ConsumerSource } from '../../src/internal.ts';
import { consume, type ConsumeOptionsFor, type Handler, type RecordOf } from '../../src/products/consume/index.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';

export const HOUR = 3_600_000;

export function start<Source extends Parameters<typeof consume>[0]>(
  t: TestContext,
  source: Source,
  handler: Handler<RecordOf<Source>>,
  options: ConsumeOptionsFor<RecordOf<Source>> = {},
  reference = 'c',
) {
  const controller = new AbortController();
  const ended = consume(source, reference, handler, {
    backoff: () => 0,
    failed: () => undefined,
    ...options,
    signal: controller.signal,
  });
  const stop = () => {
    controller.abort();
    return ended;
  };
  let hasEnded = false;
  const settled = Promise.allSettled([ended]).then(() => (hasEnded = true));
  atEnd(t, async () => {
    controller.abort();
    await settled;
  });
  const when = (check: () => boolean | Promise<boolean>) =>
    until(String(check), async () => (hasEnded ? ended.then(check) : check()));
  /** Waits until the consumer is listed with these fields. */
  const shows = (listed: Stream | Feed, fields: Partial<ConsumerOffset>) =>
    when(async () => {
      const found = (await listed.offsets()).find((consumer) => consumer.reference === reference);
      return Object.entries(fields).every(([name, value]) => found?.[name as keyof ConsumerOffset] === value);
    });
  return { ended, stop, when, shows };
}

export function fail(): never {
  throw new Error('refused');
}

/** Rejects when the handler's signal fires. */
export function hang(_record: unknown, { signal }: { signal: AbortSignal }): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)));
}

/** Records whose keys are their first letters. */
export function keyed(...values: string[]) {
  return values.map((value) => ({ key: value.charAt(0), value }));
}

/** Leaves so many records waiting, and due. */
export async function leaveWaiting(t: TestContext, source: Stream | Feed, waiting: number): Promise<void> {
  const consumer = start(t, source, fail, { attempts: Infinity, backoff: () => 20 });
  await consumer.shows(source, { waiting, lag: waiting });
  await consumer.stop();
}

/** Handles all that there is. Returns the values, and the reported gaps. */
export async function drain(t: TestContext, source: Stream | Feed) {
  const found = { values: [] as string[], gaps: [] as number[][] };
  const skipped = (...gap: number[]) => void found.gaps.push(gap);
  const consumer = start(t, source, ({ value }) => found.values.push(String(value)), { skipped });
  await consumer.shows(source, { lag: 0, waiting: 0 });
  await consumer.stop();
  return found;
}

export function originOf({ headers }: StreamRecord): Record<string, unknown> {
  return JSON.parse(String(headers.findLast(([name]) => name === 'millrace-origin')?.[1])) as Record<string, unknown>;
}

/** The names of the streams that consumers keep. */
export async function ownStreams(store: Store): Promise<string[]> {
  const names = await store.streamNames(Array.from({ length: 50 }, (_, index) => index + 1));
  return [...names.values()].filter((name) => name.startsWith('/'));
}

/** The list of consumers, without what it says of their failures. */
export async function countsOf(source: Stream | Feed) {
  return (await source.offsets()).map(({ reference, offset, lag, waiting, deadLetters }) => ({
    reference,
    offset,
    lag,
    waiting,
    deadLetters,
  }));
}

/** Each has a tombstone too. */
export async function copiesMade(source: Stream | Feed): Promise<number> {
  return (await (await new ConsumerSource(source).openPart('c', 'copies')).info()).nextOffset / 2;
}
