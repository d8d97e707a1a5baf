/**
 * Turns surveys of the target's consumers into the figures of a test. Pure.
 *
 * A *survey* lists the consumers of each *source*: the test's streams, and the feeds that cover them. A name on several
 * of the streams is one consumer, whose lags add up. Only what the measurement has caused counts:
 *
 * - A lag is at most the number of records that the measurement has stored, whatever backlog lies before them.
 * - Failures count from the end of the warm-up, and records that have waited since before the test are no lag.
 * - After the load, a consumer must reach the end that its source had then, even if other writers extend a feed.
 *
 * A consumer is listed only once it has stored an offset. Until then it has finished nothing, so the records of a
 * stream that no listed consumer covers are lag too.
 */
import type { ConsumerOffset } from '../../index.ts';
import type { LoadConsumer, LoadConsumers } from './result.ts';
import type { Source } from './targets.ts';

/** When a survey began: before the warm-up, between it and the measurement, in the measurement, or after it. */
export type SurveyPhase = 'before' | 'start' | 'load' | 'drain';

export interface Survey {
  readonly streams: readonly Source[];
  readonly feeds: readonly Source[];
}

interface SourceState {
  /** Its end when the measurement began. */
  start: number;
  /** Its end when the load had ended. */
  finish?: number;
  /** The records of the measurement that it had at the last survey. */
  records: number;
  /** By consumer: its failed attempts at the last survey, and its records that wait since before the test. */
  readonly consumers: Map<string, { failures: number; oldWaiting: number }>;
}

type Row = { -readonly [Field in keyof LoadConsumer]: LoadConsumer[Field] };

export class ConsumerTally {
  readonly #sources = new Map<string, SourceState>();
  readonly #rows = new Map<string, Row>();
  /** The streams that no consumer covers, and their records. */
  #uncovered = { streams: 0, records: 0 };
  #unfinished = 0;
  #peak = 0;
  /** Without a survey after the load, the highest lag may have gone unseen. */
  #hasSeenEnd = false;

  get hasConsumers(): boolean {
    return this.#rows.size > 0;
  }

  /** The records that all consumers together had yet to finish at the last survey. */
  get left(): number {
    return this.#rows.values().reduce((sum, { left }) => sum + left, this.#uncovered.records);
  }

  /** As `left`, but with the backlog before the measurement, so it falls whenever a consumer advances. */
  get unfinished(): number {
    return this.#unfinished + this.#uncovered.records;
  }

  /** Returns the highest lag that this survey has found. */
  add({ streams, feeds }: Survey, phase: SurveyPhase): number {
    const lags = new Map<Row, number>();
    for (const row of this.#rows.values()) row.left = 0;
    this.#uncovered = { streams: 0, records: 0 };
    this.#unfinished = 0;
    const isCovered = feeds.some(({ consumers }) => consumers.length > 0);
    let total = 0;
    for (const stream of streams) {
      const state = this.#stateOf(`stream ${stream.name}`, stream, phase);
      const records = stream.end - state.start;
      total += records;
      this.#addSource(stream, undefined, { state, records, phase, lags });
      if (isCovered || stream.consumers.length > 0 || records === 0) continue;
      this.#uncovered.streams += 1;
      this.#uncovered.records += records;
    }
    for (const feed of feeds) {
      const state = this.#stateOf(`feed ${feed.name}`, feed, phase);
      this.#addSource(feed, feed.name, { state, records: total, phase, lags });
    }
    let highest = this.#uncovered.records;
    for (const [row, lag] of lags) {
      row.lag = Math.max(row.lag, lag);
      highest = Math.max(highest, lag);
    }
    this.#peak = Math.max(this.#peak, highest);
    this.#hasSeenEnd ||= phase === 'drain';
    return highest;
  }

  /** `drain` is `null` if the consumers have not caught up. */
  figures(drain: number | null, waited: number): LoadConsumers {
    const list = this.#rows
      .values()
      .map((row) => ({ ...row }))
      .toArray()
      .sort((one, other) => other.left - one.left || other.lag - one.lag);
    const counts = list.flatMap(({ failures }) => failures ?? []);
    return {
      lag: this.hasConsumers && this.#hasSeenEnd ? this.#peak : null,
      drain: this.hasConsumers ? drain : null,
      failures: counts.length === 0 ? null : counts.reduce((sum, count) => sum + count),
      waited,
      uncoveredStreams: this.#uncovered.streams,
      list,
    };
  }

  #stateOf(key: string, { end }: Source, phase: SurveyPhase): SourceState {
    const state = this.#sources.getOrInsert(key, { start: 0, records: 0, consumers: new Map() });
    if (phase === 'before' || phase === 'start') state.start = end;
    if (phase === 'drain') state.finish ??= end;
    return state;
  }

  #addSource({ end, consumers }: Source, feed: string | undefined, { state, records, phase, lags }: Adding): void {
    for (const consumer of consumers) {
      const { reference, waiting = 0, deadLetters, failures = deadLetters } = consumer;
      const blank = { reference, ...(feed !== undefined && { feed }), lag: 0, left: 0, failures: null };
      const row = this.#rows.getOrInsert(JSON.stringify([feed, reference]), blank);
      const earlier = state.consumers.get(reference);
      const oldWaiting = phase === 'before' ? waiting : Math.min(waiting, earlier?.oldWaiting ?? 0);
      state.consumers.set(reference, { failures: failures ?? 0, oldWaiting });
      const unfinished = unreadOf(consumer, state.finish ?? end) + waiting - oldWaiting;
      const left = Math.min(records, unfinished);
      this.#unfinished += unfinished;
      row.left += left;
      // A consumer that appears now had finished nothing at the survey before.
      lags.set(row, (lags.get(row) ?? 0) + (earlier === undefined ? Math.max(left, state.records) : left));
      if (failures === undefined) continue;
      // The count of a consumer that is deleted and starts over falls.
      const added = Math.max(0, failures - (earlier?.failures ?? 0));
      row.failures = phase === 'before' || phase === 'start' ? 0 : (row.failures ?? 0) + added;
    }
    state.records = records;
  }
}

/** What `add` knows of one source. `lags` collects each consumer's lag over all sources. */
interface Adding {
  readonly state: SourceState;
  readonly records: number;
  readonly phase: SurveyPhase;
  readonly lags: Map<Row, number>;
}

/** The unfinished records between the consumer's offset and `end`. Those removed unread count too. */
function unreadOf({ offset, lag, waiting = 0, overtaken }: ConsumerOffset, end: number): number {
  const distance = Math.max(0, end - 1 - offset);
  return overtaken === true ? distance : Math.min(distance, lag - waiting);
}
