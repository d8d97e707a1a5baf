/** Holds what the handlers of a `Workload` did against the promises of `consume`. It knows no stored format. */
import assert from 'node:assert/strict';
import type { Store } from '../../src/index.ts';
import { collect } from '../support/test-store.ts';
import { countsOf, originOf } from './running.ts';
import { delayOf, type Event, jobOf, type Plan, sourceOf } from './workload.ts';

export type Counts = Record<string, number>;

export function count(counts: Counts, name: string, amount = 1): void {
  counts[name] = (counts[name] ?? 0) + amount;
}

class Job {
  readonly queue: string;
  /** The attempt that is next, or `Infinity` when it is finished. */
  next = 1;
  /** No crash can take `next` below this. */
  saved = 1;
  /** Crashes since it last began. */
  crashes = 0;
  /** The highest attempt that has had an outcome. */
  furthest = 0;
  due = 0;
  isHandled = false;
  /** Whether a crash counted as its last attempt. */
  isBlamed = false;

  constructor(queue: string) {
    this.queue = queue;
  }
}

export class Model {
  readonly events: Event[] = [];
  readonly #plan: Plan;
  readonly #counts: Counts;
  readonly #jobs: Job[];
  readonly #runningQueues = new Set<string>();
  readonly #slots = new Set<number>();
  #unsaved: { job: Job; next: number; time: number }[] = [];

  constructor(plan: Plan, counts: Counts) {
    [this.#plan, this.#counts] = [plan, counts];
    this.#jobs = Array.from({ length: plan.jobs }, (_, id) => new Job(jobOf(plan, id).queue));
  }

  /** Once the workload is done. */
  async check(store: Store): Promise<void> {
    const { jobs, kind, attempts } = this.#plan;
    const dead = new Set<number>();
    for (const letter of await collect((await store.stream('dead')).read())) {
      const id = Number.parseInt(String(letter.value), 10);
      const { key, value, stream } = jobOf(this.#plan, id);
      assert.ok(!dead.has(id), `job ${id} has two dead letters`);
      dead.add(id);
      assert.deepEqual([String(letter.key), String(letter.value)], [String(key), value]);
      assert.deepEqual([originOf(letter)['stream'], originOf(letter)['attempts']], [stream, attempts]);
      this.#jobs[id]!.isBlamed = String(letter.headers.at(-1)?.[1]).includes('the process ended');
    }
    for (const event of this.events) this.#apply(event);
    for (const [id, { next, isHandled, isBlamed }] of this.#jobs.entries()) {
      if (isBlamed) continue;
      assert.equal(next, Infinity, `job ${id} is not finished`);
      assert.notEqual(isHandled, dead.has(id), `job ${id} must be either handled or a dead letter`);
    }
    const blamed = this.#jobs.filter(({ isBlamed }) => isBlamed).length;
    const crashes = this.events.filter(({ type }) => type === 'crashed').length;
    assert.ok(blamed <= Math.max(0, crashes - 2), 'from the third crash on, each may cost one record an attempt');
    const listed = { reference: 'c', offset: jobs - 1, lag: 0, waiting: 0, deadLetters: dead.size };
    assert.deepEqual(await countsOf(await sourceOf(store, kind)), [listed]);
    assert.deepEqual((await store.verify()).problems, []);
    for (const [name, amount] of Object.entries({ jobs, dead: dead.size, blamed })) count(this.#counts, name, amount);
  }

  #apply(event: Event): void {
    const { type, time } = event;
    count(this.#counts, type);
    assert.notEqual(type, 'altered', 'a handler gets the record as it was appended');
    if ('id' in event) {
      const job = this.#jobs[event.id]!;
      this.#slots.delete(event.id);
      if (type === 'begun') this.#begin(job, event);
      else if (type === 'ended') this.#runningQueues.delete(job.queue);
      else this.#conclude(job, event);
      return;
    }
    if (type !== 'saved') this.#slots.clear();
    if (type === 'crashed' || type === 'closed') this.#runningQueues.clear();
    if (type === 'crashed') {
      this.#unsaved = [];
      for (const job of this.#jobs) job.crashes += 1;
    }
    for (const { job, next } of this.#unsaved.filter((change) => type !== 'saved' || change.time < time))
      job.saved = Math.max(job.saved, next);
  }

  #conclude(job: Job, { type, attempt, time }: Extract<Event, { id: number }>): void {
    job.isHandled = type === 'handled';
    job.furthest = Math.max(job.furthest, attempt);
    job.next = job.isHandled || attempt === this.#plan.attempts ? Infinity : attempt + 1;
    job.due = time + delayOf(this.#plan, attempt);
    this.#unsaved.push({ job, next: job.next, time });
  }

  #begin(job: Job, { id, attempt, time }: Extract<Event, { id: number }>): void {
    const must = (holds: boolean, fault: string): void => {
      if (!holds) assert.fail(`attempt ${attempt} of job ${id} ${fault}: ${JSON.stringify({ time, job })}`);
    };
    must(!this.#runningQueues.has(job.queue), 'overlaps another of its key');
    must(this.#slots.size < this.#plan.concurrency, 'exceeds the concurrency');
    must(attempt <= this.#plan.attempts, 'exceeds the limit');
    must(attempt >= job.saved, 'repeats what was saved');
    must(attempt >= job.next || job.crashes > 0, 'is repeated without a crash');
    must(attempt <= job.next + job.crashes, 'skips an attempt');
    must(attempt < job.next || time >= job.due, 'comes before its delay has ended');
    if (attempt <= job.furthest) count(this.#counts, 'repeated');
    if (job.saved > 1 && job.crashes > 0) count(this.#counts, 'resumed');
    for (const [otherId, other] of this.#jobs.entries()) {
      if (other.queue !== job.queue) continue;
      if (otherId < id) must(other.next === Infinity || other.isBlamed, `overtakes job ${otherId}`);
      // A key that goes back repeats all that follows.
      else if (otherId > id) Object.assign(other, { next: 1, due: 0 });
    }
    Object.assign(job, { next: attempt, due: 0, crashes: 0 });
    this.#runningQueues.add(job.queue);
    this.#slots.add(id);
  }
}
