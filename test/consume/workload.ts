/** The program of the model tests, in a simulated or a real process. It appends jobs and consumes them. */
import { SeededRandom } from '../../src/base/random.ts';
import { type Feed, isMillraceError, type Store, type Stream, type StreamRecord } from '../../src/index.ts';
import { ConsumerSource } from '../../src/internal.ts';
import { type Attempt, settingsOf } from '../../src/products/consume/options.ts';
import { runConsumer } from '../../src/products/consume/run.ts';
import type { StoreEnvironment } from '../../src/store/config/environment.ts';

export interface Plan {
  readonly seed: number;
  readonly kind: 'stream' | 'feed';
  readonly jobs: number;
  readonly keys: number;
  readonly concurrency: number;
  readonly attempts: number;
  /** Milliseconds that all durations are multiples of. */
  readonly unit: number;
  /** One of so many jobs fails, by default of four. 0: none does. */
  readonly failsOneIn?: number;
  readonly readAhead?: number;
  /** So many jobs at the start have one key, are slow and succeed. */
  readonly imported?: number;
}

export type Event = { readonly time: number } & (
  | {
      readonly type: 'begun' | 'handled' | 'failed' | 'ended' | 'altered';
      readonly id: number;
      readonly attempt: number;
    }
  /** `saved`: all that this process did before `time` is durable. */
  | { readonly type: 'saved' | 'stopped' | 'closed' | 'crashed' }
);

const FAILURES = ['throws', 'throws', 'times out', 'runs on'] as const;
const TIMEOUT_UNITS = 20;
const ROUND = 30;
const POLL_INTERVAL = 100;

/** Its id is its offset or position. Its first `failures` attempts fail. */
export function jobOf({ seed, kind, keys, attempts, unit, imported = 0, failsOneIn = 4 }: Plan, id: number) {
  if (id < imported) return { stream: 's', key: 'i', queue: 'i', value: `${id}`, failures: 0, duration: 15 * unit };
  const random = new SeededRandom((seed + id * 7_919) >>> 0);
  const key = random.below(8) === 0 ? null : `k${random.below(keys)}`;
  const stream = kind === 'feed' ? `s${random.below(keys)}` : 's';
  return {
    stream,
    key,
    queue: kind === 'feed' ? stream : (key ?? `#${id}`),
    value: `${id} `.repeat(random.below(3) === 0 ? random.below(3_000) + 1 : 1),
    failures: failsOneIn > 0 && random.below(failsOneIn) === 0 ? 1 + random.below(attempts) : 0,
    failure: FAILURES[random.below(FAILURES.length)]!,
    duration: random.below(3) === 0 ? unit * random.below(12) : 0,
  };
}

export function delayOf({ unit }: Plan, attempt: number): number {
  return unit * (attempt % 2) * 40;
}

export function sourceOf(store: Store, kind: Plan['kind']): Promise<Stream | Feed> {
  return kind === 'feed' ? store.feed('f', { prefix: 's' }) : store.stream('s');
}

function unlessOutage(error: unknown): undefined {
  if (!isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')) throw error;
}

export class Workload {
  readonly #plan: Plan;
  readonly #system: Pick<StoreEnvironment, 'clock' | 'timers'>;
  readonly #tell: (event: Event) => void;
  readonly #stop = new AbortController();
  readonly stopping: AbortSignal = this.#stop.signal;

  constructor(plan: Plan, system: Pick<StoreEnvironment, 'clock' | 'timers'>, tell: (event: Event) => void) {
    [this.#plan, this.#system, this.#tell] = [plan, system, tell];
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Ends when it is stopped, or with true when all jobs are appended and the lag is 0. */
  async run(store: Store): Promise<boolean> {
    const { kind, concurrency, attempts, unit } = this.#plan;
    const source = await sourceOf(store, kind);
    // As a read loop would store its offset.
    const handle = async (record: StreamRecord, attempt: Attempt): Promise<void> => {
      await this.#handle(record, attempt);
      const id = Number.parseInt(String(record.value), 10);
      const stored =
        id % 2 ? source.storeOffset('c', id, { durable: true }) : store.batch().storeOffset(source, 'c', id).commit();
      void stored.catch(() => undefined);
    };
    const target = new ConsumerSource(source);
    const settings = settingsOf(target, 'c', handle, {
      failed: () => undefined,
      concurrency,
      attempts,
      timeout: TIMEOUT_UNITS * unit,
      backoff: (attempt) => delayOf(this.#plan, attempt),
      deadLetter: 'dead',
      signal: this.stopping,
    });
    const consumed = runConsumer(target, { ...settings, readAhead: this.#plan.readAhead ?? settings.readAhead });
    let isDone: boolean | undefined;
    const produce = async (): Promise<void> => {
      while (!isDone && !this.stopping.aborted) isDone = await this.#round(store, source).catch(unlessOutage);
      this.stop();
    };
    await Promise.all([consumed, produce()]);
    this.#tell({ type: 'stopped', time: this.#system.clock.now() });
    return isDone === true;
  }

  async #round(store: Store, source: Stream | Feed): Promise<boolean> {
    const [{ clock, timers }, { jobs }] = [this.#system, this.#plan];
    await timers.sleep(POLL_INTERVAL);
    const info = await source.info();
    const from = 'nextPosition' in info ? info.nextPosition : info.nextOffset;
    if (from === jobs) return (await source.offsets())[0]?.lag === 0;
    const [time, to] = [clock.now(), Math.min(jobs, from + ROUND)];
    const round = Array.from({ length: to - from }, (_, index) => jobOf(this.#plan, from + index));
    // Only a batch has an order across streams, and it must fit in a slot.
    while (round.length > 0) {
      const batch = store.batch();
      for (const { stream, key, value } of round.splice(0, 4))
        batch.append(await store.stream(stream), [{ key, value }]);
      await batch.commit();
    }
    while ((await source.offsets())[0]?.offset !== to - 1) {
      if (this.stopping.aborted) return false;
      await timers.sleep(POLL_INTERVAL);
    }
    // The save that has passed these records began after they were appended.
    this.#tell({ type: 'saved', time });
    return false;
  }

  readonly #handle = async (record: StreamRecord, { attempt, signal }: Attempt): Promise<void> => {
    const { clock, timers } = this.#system;
    const id = Number.parseInt(String(record.value), 10);
    const { key, value, failures, failure, duration } = jobOf(this.#plan, id);
    const tell = (type: Extract<Event, { id: number }>['type']) => this.#tell({ type, id, attempt, time: clock.now() });
    tell('begun');
    if (String(record.value) !== value || String(record.key) !== String(key)) tell('altered');
    signal.addEventListener('abort', () => this.stopping.aborted || tell('failed'));
    try {
      if (attempt <= failures && failure !== 'throws') {
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        if (failure === 'runs on') await timers.sleep(3 * TIMEOUT_UNITS * this.#plan.unit);
      } else if (duration > 0) await timers.sleep(duration, signal);
      signal.throwIfAborted();
      tell(attempt <= failures ? 'failed' : 'handled');
      if (attempt <= failures) throw new Error('refused');
    } finally {
      tell('ended');
    }
  };
}
