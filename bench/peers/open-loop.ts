/** A producer with a schedule: records fall due at a fixed rate, however many are still unacknowledged. */
import { setTimeout as sleep } from 'node:timers/promises';
import { percentile } from '../statistics.ts';
import type { Ingested } from './ingest.ts';
import type { PeerOptions, PeerWriter } from './peer.ts';

export interface Pacer {
  /** Milliseconds. */
  now(): number;
  tick(): Promise<unknown>;
}

/** Sleeping adds about a millisecond to every engine's latency. Spinning would take a core from its threads. */
const TIMER: Pacer = { now: () => performance.now(), tick: () => sleep(1) };

export class OpenLoop {
  /** What a peer reports to. */
  readonly answers: Pick<PeerOptions, 'acknowledged' | 'failed'> = {
    acknowledged: (count) => {
      // One reading of the clock for all that is acknowledged in a turn.
      if (this.#acknowledged === this.#timed) {
        process.nextTick(() => {
          this.#answeredAt.fill(this.#pacer.now(), this.#timed, this.#acknowledged);
          this.#timed = this.#acknowledged;
        });
      }
      this.#acknowledged += count;
    },
    failed: (error) => {
      this.#failure ??= { error };
    },
  };
  readonly #pool: readonly Buffer[];
  readonly #pacer: Pacer;
  #answeredAt = new Float64Array(0);
  #acknowledged = 0;
  #timed = 0;
  #failure: { error: unknown } | undefined;

  constructor(pool: readonly Buffer[], pacer: Pacer = TIMER) {
    this.#pool = pool;
    this.#pacer = pacer;
  }

  /** Latency counts from when a record was due, so an engine that blocks the producer pays for all that it delays. */
  async run(log: Pick<PeerWriter<Buffer>, 'append'>, rate: number, seconds: number): Promise<Ingested> {
    const records = Math.ceil(rate * seconds);
    const interval = 1_000 / rate;
    this.#answeredAt = new Float64Array(records);
    this.#acknowledged = 0;
    this.#timed = 0;
    const begun = this.#pacer.now();
    for (let appended = 0; this.#timed < records; await this.#pacer.tick()) {
      if (this.#failure !== undefined) throw this.#failure.error;
      const due = Math.min(records, Math.floor((this.#pacer.now() - begun) / interval) + 1);
      const values: Buffer[] = [];
      for (; appended < due; appended += 1) values.push(this.#pool[appended % this.#pool.length]!);
      if (values.length > 0) log.append(values, 0);
    }
    const elapsed = (this.#pacer.now() - begun) / 1_000;
    const latencies = this.#answeredAt.map((at, index) => at - begun - index * interval);
    return { records, seconds: elapsed, p50: percentile(latencies, 0.5), p99: percentile(latencies, 0.99) };
  }
}
