/**
 * The open loop: sends each record when it is due, however the earlier ones fare, and counts each answer from when the
 * record was due. A loop that waited for answers would leave out just the records that a stall would have delayed.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { MIB } from '../../limits/limits.ts';
import type { Connections } from './connection-pool.ts';
import { TimeHistogram } from './histogram.ts';
import type { Call, Maker } from './makers.ts';
import { type Phase, sendersOf } from './plan.ts';
import { Schedule } from './profile.ts';
import type { LoadSettings } from './settings.ts';
import { preciseNow } from './stamp.ts';
import type { Appender } from './targets.ts';

export interface SenderOptions extends Pick<LoadSettings, 'batch' | 'maxInFlight' | 'connections' | 'threads'> {
  /** Among the senders, from 0. */
  readonly number: number;
  /** Take turns, a batch each. */
  readonly appenders: readonly Appender[];
  readonly maker: Maker;
}

/** What happened since the counts were last taken. Times are milliseconds. */
export interface SenderCounts {
  sent: number;
  /** Of their values. */
  bytes: number;
  acknowledged: number;
  /** Refused or lost: by error code. */
  readonly failed: Map<string, number>;
  /** From when a record was due to its acknowledgement. */
  readonly latency: TimeHistogram;
  /** From when a record was due to when it was sent: how late the loop itself was. */
  readonly lateness: TimeHistogram;
}

/** A sender as it is watched, in this thread or another. */
export interface LoadSource {
  /** Those of its own thread. Without any, it uses the target's. */
  readonly connections?: Connections;
  /** Records sent and not answered yet. */
  readonly inFlight: number;
  /** Records that were never sent. */
  readonly unsent: number;
  /** Milliseconds for which due records waited because too many were in flight. */
  readonly held: number;
  /** The share of its time in which the sender's thread was busy. */
  readonly utilization: number;
  /** What happened since this was last called. */
  takeCounts(): SenderCounts;
  /** Sends the phase from `start` of `preciseNow` on, and waits for the answers. All counts begin anew. */
  run(phase: Phase, start: number, signal: AbortSignal): Promise<void>;
  stop(): Promise<void>;
}

/** Records sent in one turn of the event loop, so that answers are heard in between. */
const TURN_RECORDS = 2_048;
const TURN_BYTES: number = 16 * MIB;
const MILLISECONDS = 1_000;
/** How long answers are waited for after the last record. */
const DRAIN_LIMIT = 30_000;
const ABORTED_DRAIN_LIMIT = 5_000;
/** Timers are a millisecond apart: what is due within one is sent by the next. */
const TICK = 1;
/** A store refuses what it has no room for, but requests would pile up here. */
const REQUEST_BYTES_MAX: number = 256 * MIB;

export class Sender implements LoadSource {
  held: number = 0;
  utilization: number = 0;
  readonly #options: SenderOptions;
  #counts: SenderCounts = newCounts();
  #schedule = new Schedule([]);
  /** Of this phase. */
  #flight = { records: 0, calls: 0, bytes: 0 };
  #sent = 0;
  #calls = 0;
  #wake: (() => void) | undefined;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  get inFlight(): number {
    return this.#flight.records;
  }

  get unsent(): number {
    return this.#schedule.count - this.#sent;
  }

  takeCounts(): SenderCounts {
    const counts = this.#counts;
    this.#counts = newCounts();
    return counts;
  }

  async run({ segments, firstId, maxSeconds }: Phase, start: number, signal: AbortSignal): Promise<void> {
    this.#schedule = new Schedule(segments);
    this.#flight = { records: 0, calls: 0, bytes: 0 };
    this.#sent = this.held = 0;
    this.takeCounts();
    const before = performance.eventLoopUtilization();
    let stalledSince: number | undefined;
    while (this.unsent > 0 && !signal.aborted) {
      const now = preciseNow();
      const early = start + this.#schedule.dueOf(this.#sent) * MILLISECONDS - now;
      if (now - start > maxSeconds * MILLISECONDS) break;
      if (early > 0) await sleep(Math.max(TICK, Math.floor(early)));
      else if (this.#isFull()) {
        stalledSince ??= now;
        if (now - stalledSince > DRAIN_LIMIT) return;
        await this.#nextAnswer();
        this.held += preciseNow() - now;
      } else {
        stalledSince = undefined;
        // Otherwise it would spend all its time on requests for the few records that came due during the last.
        const lingers = this.#sendDue(firstId, start) && this.#options.connections !== undefined;
        await (lingers && this.#options.batch > 1 ? sleep(TICK) : nextTurn());
      }
    }
    this.utilization = performance.eventLoopUtilization(before).utilization || 0;
    const end = preciseNow();
    while (this.inFlight > 0 && preciseNow() - end < (signal.aborted ? ABORTED_DRAIN_LIMIT : DRAIN_LIMIT)) {
      await this.#nextAnswer();
    }
  }

  /** It runs on the caller's thread, so nothing outlasts `run`. */
  stop(): Promise<void> {
    return Promise.resolve();
  }

  #isFull(): boolean {
    const { maxInFlight, connections } = this.#options;
    const { records, calls, bytes } = this.#flight;
    return records >= maxInFlight || (connections !== undefined && (calls >= connections || bytes > REQUEST_BYTES_MAX));
  }

  /** Also resolves after a while without one, so that limits and the signal are looked at. */
  async #nextAnswer(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      timer = setTimeout((this.#wake = resolve), 50 * TICK);
    });
    this.#wake = undefined;
    clearTimeout(timer);
  }

  /** Returns whether all that is due was sent. Otherwise too much is in flight, or others should have their turn. */
  #sendDue(firstId: number, start: number): boolean {
    const { appenders, maker, batch, connections, number } = this.#options;
    const now = preciseNow();
    for (let records = 0, bytes = 0; records < TURN_RECORDS && bytes < TURN_BYTES && !this.#isFull();) {
      // A batch has one producer, whether it is sent at once or bit by bit. Each request is a batch.
      const place = connections === undefined ? this.#sent : this.#calls * batch;
      const due: number[] = [];
      for (const room = batch - (place % batch); due.length < room;) {
        const time = start + this.#schedule.dueOf(this.#sent + due.length) * MILLISECONDS;
        if (time > now) break;
        due.push(time);
      }
      if (due.length === 0) return true;
      const call = maker(firstId + number + this.#sent * sendersOf(this.#options), due.length);
      if (call.length === 0) break;
      due.length = call.length;
      this.#send(appenders[Math.floor(place / batch) % appenders.length] as Appender, call, due);
      records += call.length;
      bytes += call.bytes;
    }
    return false;
  }

  #send(appender: Appender, call: Call, due: readonly number[]): void {
    const { length, bytes } = call;
    const flight = this.#flight;
    this.#counts.lateness.recordSince(due, preciseNow());
    this.#counts.sent += length;
    this.#counts.bytes += bytes;
    this.#sent += length;
    this.#calls += 1;
    flight.records += length;
    flight.calls += 1;
    flight.bytes += bytes;
    const settle = (code?: string): void => {
      // An answer to the warm-up may come after the wait for it has ended.
      if (flight !== this.#flight) return;
      flight.records -= length;
      flight.calls -= 1;
      flight.bytes -= bytes;
      this.#wake?.();
      const counts = this.#counts;
      if (code !== undefined) counts.failed.set(code, (counts.failed.get(code) ?? 0) + length);
      else {
        counts.latency.recordSince(due, preciseNow());
        counts.acknowledged += length;
      }
    };
    appender(call).then(
      () => settle(),
      (error: unknown) => settle(String((error as { code?: unknown }).code ?? error)),
    );
  }
}

/** Adds what another part of the test counted. */
export function addCounts(sum: SenderCounts, part: SenderCounts): void {
  sum.sent += part.sent;
  sum.bytes += part.bytes;
  sum.acknowledged += part.acknowledged;
  for (const [code, count] of part.failed) sum.failed.set(code, (sum.failed.get(code) ?? 0) + count);
  sum.latency.add(part.latency);
  sum.lateness.add(part.lateness);
}

export function newCounts(): SenderCounts {
  return {
    sent: 0,
    bytes: 0,
    acknowledged: 0,
    failed: new Map(),
    latency: new TimeHistogram(),
    lateness: new TimeHistogram(),
  };
}
