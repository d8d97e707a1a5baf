/** Brings a consumer that starts in line with its stored offset, which may have been set, truncated or forgotten. */
import { rangeOf } from '../../internal.ts';
import type { Backlog } from './backlog.ts';
import type { Consumer } from './consumer.ts';
import { decodeSpans, encodeSpans, outside, type Span, within } from './finished.ts';
import type { Summary } from './format.ts';
import type { Journal } from './journal.ts';
import { startAtFirst } from './start-rule.ts';

interface Finished {
  readonly spans: Span[];
  /** An offset below this is a move back from the last finished record. */
  readonly end: number;
}

export interface Start {
  readonly consumer: Consumer;
  readonly journal: Journal;
  readonly backlog: Backlog;
  /** Somebody has stored an offset since the last start, perhaps the same one. */
  readonly wasMoved: boolean;
}

/** Returns what stays finished beyond the summary's offset. */
export async function followOffset(start: Start): Promise<Span[]> {
  const { consumer, journal, backlog, wasMoved } = start;
  const { summary } = journal;
  const stored = await storedOffset(consumer);
  const { spans, end } = await finishedOf(consumer, summary);
  if (stored === undefined) return followNoOffset(start, spans);
  if (wasMoved) await dropTruncated(start);
  if (stored === summary.offset && !wasMoved) return spans;
  journal.touch();
  if (stored <= summary.offset) await backlog.dropAfter(stored);
  else if (stored < end) {
    // The offset goes back before the first unfinished record, so that the move passes over none and applies once.
    const kept = within(spans, 0, stored + 1);
    if (summary.offset >= 0) return kept;
    // No batch can store -1. A crash between these two writes repeats the move, because `end` is unchanged.
    summary.finished &&= { ...summary.finished, spans: encodeSpans(kept) };
    await journal.flush();
    await consumer.source.removeOffset(consumer.settings.reference);
    return followNoOffset({ ...start, wasMoved: false }, kept);
  } else {
    const overtaken = outside(spans, summary.offset + 1, spans.at(-1)?.[1] ?? 0);
    const dropped = overtaken.reduce((sum, [from, to]) => sum + to - from, summary.waiting);
    const text = `drops ${dropped} waiting records, because its offset was moved forward to ${stored}`;
    if (dropped > 0) consumer.warnOnce('MILLRACE_CONSUMER_RESET', text);
    await backlog.dropAfter(-1);
  }
  summary.offset = stored;
  return [];
}

/** A move has replaced the offset that would tell where a truncation ended the stream, so the records' epochs must. */
async function dropTruncated({ consumer, journal: { summary }, backlog }: Start): Promise<void> {
  const { epoch = Infinity } = summary;
  if (consumer.epoch <= epoch || summary.waiting === 0) return;
  const { firstOffset, durableOffset } = await rangeOf(consumer.source.stream);
  let [truncatedAt, end] = [firstOffset, durableOffset];
  while (truncatedAt < end) {
    const middle = Math.floor((truncatedAt + end) / 2);
    const [records] = await Array.fromAsync(consumer.read({ from: middle, limit: 1 }));
    if (records !== undefined && records.record(0).epoch <= epoch) truncatedAt = middle + 1;
    else end = middle;
  }
  await backlog.dropAfter(truncatedAt - 1);
  if (truncatedAt > firstOffset || summary.waiting === 0) return;
  // A trim has passed the truncation, so any of the others may have been truncated too.
  consumer.missed(0, Math.min(firstOffset, summary.offset + 1));
  await backlog.dropAfter(-1);
}

async function followNoOffset({ consumer, journal, backlog, wasMoved }: Start, finished: Span[]): Promise<Span[]> {
  const first = await firstPlace(consumer);
  const restart = startAtFirst({ first, epoch: consumer.epoch, saved: journal.summary, finished, wasMoved });
  if (restart === undefined) return finished;
  journal.touch();
  for (const gap of restart.missed) consumer.missed(...gap);
  await backlog.dropAfter(restart.lastWaiting);
  journal.summary.offset = restart.offset;
  return restart.finished;
}

/** A truncation gives the places of finished records to new ones, which have a later epoch. */
async function finishedOf(consumer: Consumer, { offset, finished }: Summary): Promise<Finished> {
  if (finished === undefined) return { spans: [], end: 0 };
  const spans = decodeSpans(finished.spans);
  if (finished.epoch === consumer.epoch) return { spans, end: finished.end };
  const to = Math.min(finished.end, (await rangeOf(consumer.source.stream)).durableOffset);
  let keptTo = 0;
  for await (const records of offset + 1 < to ? consumer.read({ from: offset + 1, to }) : []) {
    for (const record of records) {
      if (record.epoch > finished.epoch) return { spans: within(spans, 0, keptTo), end: record.offset };
      keptTo = record.offset + 1;
    }
  }
  return { spans: within(spans, 0, keptTo), end: to };
}

export function storedOffset({ source, settings }: Consumer): Promise<number | undefined> {
  return source.stream.storedOffset(settings.reference, undefined);
}

export async function firstPlace({ source }: Consumer): Promise<number> {
  return source.isFeed ? 0 : (await rangeOf(source.stream)).firstOffset;
}
