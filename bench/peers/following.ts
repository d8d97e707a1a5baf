/** Readers that follow the streams of a log while it is written, one for each stream, in the writer's process. */
import { percentile } from '../statistics.ts';
import type { PeerLog, PeerOptions } from './peer.ts';

/** One record in so many is timed. A prime, so that all streams have their turn. */
const TIMED_EVERY = 17;

/** Sees all appends and acknowledgements. The records go to the streams round-robin, from the first. */
export class Followers {
  readonly #streams: number;
  /** By stream, how many records its reader has seen. */
  readonly #seen: number[];
  /** By their number among all records, when the timed ones were appended. */
  readonly #appendedAt = new Map<number, number>();
  #log: PeerLog | undefined;
  #failed: PeerOptions['failed'] = () => undefined;
  #delays: number[] = [];
  #appended = 0;
  #acknowledged = 0;
  #unreadRecords = 0;
  #unreadBytes = 0;
  #isWoken = false;
  #waiter: { resolve: () => void; reject: (error: unknown) => void } | undefined;

  constructor(streams: number) {
    this.#streams = streams;
    this.#seen = new Array<number>(streams).fill(0);
  }

  /** Opens the log with readers. An engine that cannot follow is read after each acknowledgement, without a timer. */
  async open(open: (options: PeerOptions) => Promise<PeerLog>, options: PeerOptions): Promise<PeerLog> {
    this.#failed = (error): void => {
      options.failed(error);
      this.#waiter?.reject(error);
    };
    const acknowledged = (count: number): void => {
      this.#acknowledged += count;
      // First, or an engine that blocks would commit again before its readers have their turn.
      this.#wake();
      options.acknowledged(count);
    };
    const log = (this.#log = await open({ ...options, acknowledged, failed: this.#failed }));
    log.follow?.((stream, value) => this.#see(stream, value));
    const append = (values: readonly Buffer[], firstStream: number): void => {
      const now = performance.now();
      for (const value of values) {
        if (this.#appended % TIMED_EVERY === 0) this.#appendedAt.set(this.#appended, now);
        this.#appended += 1;
        this.#unreadBytes += value.length;
      }
      this.#unreadRecords += values.length;
      log.append(values, firstStream);
    };
    return { ...log, append };
  }

  /** Waits until all records are read. Returns the milliseconds from append to reader, since the last call. */
  async caughtUp(): Promise<{ p50: number; p99: number }> {
    if (this.#unreadRecords > 0) await new Promise<void>((resolve, reject) => (this.#waiter = { resolve, reject }));
    if (this.#unreadBytes !== 0) throw new Error(`the readers are off by ${this.#unreadBytes} bytes`);
    const delays = Float64Array.from(this.#delays);
    this.#delays = [];
    return delays.length === 0
      ? { p50: NaN, p99: NaN }
      : { p50: percentile(delays, 0.5), p99: percentile(delays, 0.99) };
  }

  #wake(): void {
    if (this.#isWoken || this.#log?.follow !== undefined) return;
    this.#isWoken = true;
    process.nextTick(() => {
      this.#isWoken = false;
      try {
        for (const [stream, seen] of this.#seen.entries()) {
          // A record that is not durable yet may be visible already.
          const end = Math.ceil((this.#acknowledged - stream) / this.#streams);
          if (end > seen) this.#log!.range!(stream, seen, end, (value) => this.#see(stream, value));
        }
      } catch (error) {
        this.#failed(error);
      }
    });
  }

  #see(stream: number, value: Uint8Array): void {
    const number = this.#seen[stream]!++ * this.#streams + stream;
    if (number % TIMED_EVERY === 0) {
      this.#delays.push(performance.now() - this.#appendedAt.get(number)!);
      this.#appendedAt.delete(number);
    }
    this.#unreadBytes -= value.length;
    if ((this.#unreadRecords -= 1) === 0) this.#waiter?.resolve();
  }
}
