/** A random history of a consumer and its operator, who acts at any moment and prefers the boundaries. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { type Feed, isMillraceError, type Stream, type StreamRecord } from '../../src/index.ts';
import { type Attempt, consume } from '../../src/products/consume/index.ts';
import { collect } from '../support/test-store.ts';
import { type Entries, Ledger } from './ledger.ts';
import { type Image, Machine, type Mode, type SimulatedProcess } from './machine.ts';
import { count, type Counts } from './model.ts';
import { type Plan, sourceOf } from './workload.ts';

export interface History {
  readonly mode: Mode;
  readonly kind: Plan['kind'];
  readonly seed: number;
}

const ROUNDS = 5;
/** Milliseconds between the steps of a round. */
const PAUSES = [0, 10, 30, 70, 200, 400, 1_400];
/** By key, or in a feed by stream, the milliseconds of a job. */
const DURATIONS = { a: 300, b: 700, c: 0, d: 0, e: 20 } as const;
const KEYS = ['a', 'a', 'a', 'b', 'c', 'c', 'd', 'e'] as const;
const ENDINGS = weighted({ stop: 7, close: 1, kill: 1, 'power cut': 1, 'kill in a start': 1, drain: 2 });
const ANY_TIME = weighted({ append: 4, trim: 6, 'back up': 2 });
const RESETS = weighted({ truncate: 4, 'delete offset': 1, 'delete source': 1 });
const WHILE_STOPPED = [...ANY_TIME, ...RESETS, ...weighted({ move: 12, restore: 2 })];

function weighted<Choice extends string>(weights: Record<Choice, number>): Choice[] {
  return (Object.keys(weights) as Choice[]).flatMap((choice) => Array<Choice>(weights[choice]).fill(choice));
}

type Ending = (typeof ENDINGS)[number];
type Action = (typeof WHILE_STOPPED)[number] | 'refused move';

class Operator {
  readonly #history: History;
  readonly #machine: Machine;
  readonly #counts: Counts;
  readonly #random: SeededRandom;
  readonly #ledger = new Ledger();
  readonly #failsOneIn: number;
  /** What has happened, for the message of a failure. */
  readonly steps: string[] = [];
  #host!: SimulatedProcess;
  #source!: Stream | Feed;
  #backup: { readonly image: Image; readonly entries: Entries } | undefined;
  #nextId = 0;
  /** By place, until when a record's handler has run. */
  #handling = new Map<number, number>();
  /** Whether a move or a truncation may be waiting for the next start. */
  #hasPending = false;

  constructor(t: TestContext, history: History, counts: Counts) {
    this.#history = history;
    this.#machine = new Machine(t, history.mode, history.seed);
    this.#counts = counts;
    this.#random = new SeededRandom(history.seed);
    this.#failsOneIn = this.#pick([Infinity, Infinity, 8]);
  }

  async play(): Promise<void> {
    await this.#boot();
    await this.#act('append');
    for (let round = 0; round < ROUNDS; round += 1) {
      // A later move would excuse what an earlier one has lost.
      const ending = this.#hasPending && this.#random.below(3) === 0 ? 'drain' : this.#pick(ENDINGS);
      await this.#round(ending);
      if (this.#host.isDead) await this.#boot();
      for (let left = this.#random.below(4); left > 0; left -= 1) await this.#act(this.#pick(WHILE_STOPPED));
    }
    await this.#round('drain');
    await this.#machine.finish(this.#host.store.close());
    this.#machine.halt();
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)]!;
  }

  #note(step: string, detail: unknown = ''): void {
    count(this.#counts, step);
    this.steps.push(`${step} ${String(detail)}`.trim());
  }

  /** Closes the store first if its process is alive. */
  async #boot(): Promise<void> {
    if (this.#host !== undefined && !this.#host.isDead) {
      await this.#machine.finish(this.#host.store.close());
      this.#host.kill();
    }
    this.#host = await this.#machine.boot();
    this.#source = await this.#machine.finish(sourceOf(this.#host.store, this.#history.kind));
  }

  async #round(ending: Ending): Promise<void> {
    const machine = this.#machine;
    const ledger = this.#ledger;
    this.#note('start');
    ledger.restarted();
    const run = this.#start(ending === 'drain');
    if (ending === 'kill in a start') {
      let writes = this.#random.below(12);
      machine.disk.onStep = () => (writes -= 1) < 0 && this.#host.kill(true);
      await machine.race(machine.time.sleep(this.#history.mode === 'shared' ? 6_000 : 300), this.#host);
      machine.disk.onStep = undefined;
    }
    const resets = ending === 'drain' || ending === 'kill in a start' ? [] : await this.#actBeside(run);
    const isDeleted = resets.some((action) => action.startsWith('delete'));
    this.#note(isDeleted ? 'end after a deletion' : ending);
    if (!isDeleted && ending !== 'stop' && ending !== 'close' && ending !== 'drain') {
      this.#host.kill(ending === 'power cut');
      ledger.restarted();
      run.throwIfWrong();
      return;
    }
    if (ending !== 'drain') run.stop.abort();
    const error = await machine.finish(run.ended);
    run.throwIfWrong();
    const isEnded = isMillraceError(error, 'ERR_MILLRACE_LEASE_LOST');
    if (error !== undefined && !(isDeleted && (isEnded || isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND'))))
      assert.fail(`consume rejects with ${isMillraceError(error) ? error.code : ''}: ${error.stack}`);
    await machine.finish(this.#countDeadLetters());
    if (isEnded) ledger.offsetDeleted();
    if (isDeleted) ledger.restarted();
    else ledger.stopped(run.workTime());
    if (run.hasBegun() && resets.length === 0) {
      this.#hasPending = false;
      ledger.caughtUp();
    }
    if (ending === 'drain') ledger.assertSettled();
    if (ending === 'close') await this.#boot();
  }

  /** Returns the truncations and deletions among its actions. */
  async #actBeside(run: { hasBegun(): boolean; forgetState(): void }): Promise<Action[]> {
    const machine = this.#machine;
    const resets: Action[] = [];
    const pause = () => machine.finish(machine.time.sleep(this.#pick(PAUSES)));
    const waitsForWork = this.#random.below(4) > 0;
    for (let waited = 0; waitsForWork && !run.hasBegun() && waited < 6_000; waited += 20)
      await machine.finish(machine.time.sleep(this.#ledger.entries.jobs.some(({ owed }) => owed) ? 20 : 0));
    for (let left = this.#pick([0, 0, 1, 2, 3]); left > 0; left -= 1) {
      await pause();
      const ownsOffset = run.hasBegun() && resets.length === 0;
      const action = this.#pick<Action>([...ANY_TIME, ...RESETS, ...weighted({ 'refused move': ownsOffset ? 6 : 0 })]);
      if (action.startsWith('delete')) run.forgetState();
      await this.#act(action);
      if (RESETS.some((reset) => reset === action)) resets.push(action);
      if (action.startsWith('delete')) break;
    }
    await pause();
    return resets;
  }

  #start(drains: boolean) {
    const host = this.#host;
    const ledger = this.#ledger;
    const { time } = this.#machine;
    const handling = (this.#handling = new Map<number, number>());
    const { jobs } = ledger.entries;
    const known = new Set(jobs.flatMap(({ id, removal }) => (removal === 'truncated' ? [] : id)));
    const firstNewId = this.#nextId;
    const stop = new AbortController();
    const work = { running: 0, since: 0, earlier: 0, hasBegun: false, provesState: true };
    const workTime = () => work.earlier + (work.running > 0 ? time.now() - work.since : 0);
    const faults: unknown[] = [];
    const tell = (event: () => void): void => {
      try {
        if (!host.isDead) event();
      } catch (error) {
        faults.push(error);
      }
    };
    const handler = async ({ key, value }: StreamRecord, { attempt, signal }: Attempt): Promise<void> => {
      const id = Number(String(value));
      work.hasBegun = true;
      tell(() => {
        if (work.provesState) ledger.entries.hasState = true;
        assert.ok(known.has(id) || id >= firstNewId, `job ${id} runs although it was truncated`);
      });
      const duration = drains ? 0 : DURATIONS[String(key) as keyof typeof DURATIONS];
      if (work.running++ === 0) work.since = time.now();
      if (duration > 0) await host.environment.timers.sleep(duration, signal);
      work.earlier = work.running === 1 ? workTime() : work.earlier;
      work.running -= 1;
      signal.throwIfAborted();
      if ((id + 1) % this.#failsOneIn === 0 && (attempt === 1 || id % 3 === 0)) throw new Error('refused');
      tell(() => ledger.handled(id, workTime()));
    };
    const tracked = (record: StreamRecord & { position?: number }, attempt: Attempt): Promise<void> => {
      const place = record.position ?? record.offset;
      handling.set(place, Infinity);
      return handler(record, attempt).finally(() => handling.set(place, time.now()));
    };
    const ended = consume(this.#source, 'c', tracked, {
      concurrency: this.#pick([1, 4, 16, 16]),
      attempts: 2,
      backoff: () => 500,
      deadLetter: 'dead',
      failed: () => undefined,
      skipped: (from, to) => tell(() => ledger.reported(from, to)),
      untilIdle: drains,
      signal: stop.signal,
    }).then(
      () => undefined,
      (error: unknown) => error as Error,
    );
    return {
      ended,
      stop,
      workTime,
      hasBegun: () => work.hasBegun,
      forgetState: () => void (work.provesState = false),
      throwIfWrong: () => {
        if (faults.length > 0) throw faults[0];
      },
    };
  }

  async #countDeadLetters(): Promise<void> {
    const dead = await this.#host.store.stream('dead');
    for (const { value } of await collect(dead.read({ from: this.#ledger.entries.deadLetters })))
      this.#ledger.deadLetter(Number(String(value)));
  }

  /** No record, the first, the stored offset, the last finished record, the end, or next to one of them. */
  async #boundary(): Promise<{ readonly place: number; readonly stored: number }> {
    const { jobs } = this.#ledger.entries;
    const stored = (await this.#source.queryOffset('c')) ?? -1;
    const first = jobs.findIndex(({ removal }) => removal === undefined);
    const { lastFinished } = this.#ledger;
    const boundaries = [-1, first, stored, stored, lastFinished, lastFinished, jobs.length - 1];
    const place = this.#pick([...boundaries, this.#random.below(jobs.length + 1)]) + this.#pick([-1, 0, 0, 0, 1]);
    return { place: Math.max(-1, Math.min(jobs.length - 1, place)), stored };
  }

  async #act(action: Action): Promise<void> {
    const machine = this.#machine;
    const { place, stored } = await machine.finish(this.#boundary());
    if (action === 'restore') return this.#restore();
    if (action === 'move' || action === 'delete offset') await machine.finish(this.#countDeadLetters());
    if (action === 'move') return place < 0 ? undefined : this.#move(place, stored);
    const isHandled = (this.#handling.get(Math.max(0, place)) ?? -1) >= machine.time.now();
    const work = {
      append: () => this.#append(),
      trim: () => this.#trim(place),
      truncate: () => this.#truncate(place),
      // It resolves only for a record that is being handled.
      'refused move': () =>
        this.#source.storeOffset('c', Math.max(0, place), { durable: true }).then(
          () => assert.ok(isHandled, `the move of a running consumer to ${place} resolves`),
          (error: unknown) => assert.ok(isMillraceError(error, 'ERR_MILLRACE_CONFLICT'), String(error)),
        ),
      'delete offset': async () => {
        this.#ledger.offsetDeleted();
        await this.#source.deleteOffset('c', { durable: true });
      },
      'delete source': () => this.#deleteSource(),
      'back up': async () => {
        const entries = structuredClone(this.#ledger.entries);
        this.#backup = { entries, image: await machine.image() };
      },
    };
    this.#note(action, action === 'append' ? this.#nextId : place);
    await machine.finish(work[action]());
  }

  async #append(): Promise<void> {
    const { store } = this.#host;
    const isFeed = this.#history.kind === 'feed';
    let batch = store.batch();
    for (let left = 1 + this.#random.below(30); left > 0; left -= 1) {
      const key = this.#pick(KEYS);
      const stream = await store.stream(isFeed ? `s${key}` : 's');
      const offset = this.#ledger.entries.jobs.filter((job) => job.stream === stream.name && job.offset >= 0).length;
      this.#ledger.appended(this.#nextId, stream.name, offset);
      batch.append(stream, [{ key, value: String(this.#nextId++) }]);
      // In a shared store, a feed has the records of one batch stream by stream.
      if (left > 1 && !isFeed) continue;
      await batch.commit();
      batch = store.batch();
    }
  }

  async #move(place: number, stored: number): Promise<void> {
    const way = this.#pick(['durable', 'batch', 'closing'] as const);
    this.#note('move', `${place} from ${stored} (${way})`);
    this.#ledger.moved(place, stored);
    this.#hasPending = true;
    const batch = this.#host.store.batch().storeOffset(this.#source, 'c', place);
    const options = { durable: way === 'durable' };
    await this.#machine.finish<unknown>(
      way === 'batch' ? batch.commit() : this.#source.storeOffset('c', place, options),
    );
    if (way === 'closing') await this.#boot();
  }

  /** Up to that place, in each stream. */
  async #trim(place: number): Promise<void> {
    const jobs = this.#ledger.entries.jobs.slice(0, place + 1).filter(({ removal }) => removal === undefined);
    this.#ledger.trimmed(jobs);
    for (const [name, offset] of new Map(jobs.map((job) => [job.stream, job.offset])))
      await (await this.#host.store.stream(name)).trim(offset + 1);
  }

  /** Of a feed, the stream of the next job. A shared store has no truncation, and there that stream is deleted. */
  async #truncate(place: number): Promise<void> {
    const { store } = this.#host;
    const { jobs } = this.#ledger.entries;
    const isShared = this.#history.mode === 'shared';
    if (this.#history.kind === 'stream') {
      const after = Math.max(
        place,
        jobs.findLastIndex(({ removal }) => removal !== undefined),
      );
      if (isShared) return;
      this.#hasPending = true;
      await (await store.stream('s')).truncate({ after });
      this.#ledger.truncated(after);
      return;
    }
    const next = jobs.slice(place + 1).find(({ removal }) => removal === undefined);
    if (next === undefined) return;
    const ofStream = jobs.filter(({ stream, offset }) => stream === next.stream && offset >= 0);
    for (const job of ofStream) job.copy = 'void';
    const removed = ofStream.filter(({ offset }) => isShared || offset >= next.offset);
    if (isShared) this.#ledger.trimmed(removed);
    for (const job of removed) Object.assign(job, { offset: -1 }, !isShared && { removal: 'truncated', owed: false });
    if (isShared) await store.deleteStream(next.stream);
    else await (await store.stream(next.stream)).truncate({ after: ofStream.length - removed.length - 1 });
  }

  async #deleteSource(): Promise<void> {
    const { store } = this.#host;
    const { entries } = this.#ledger;
    const names = new Set(entries.jobs.map(({ stream }) => stream));
    this.#ledger.trimmed(entries.jobs);
    if (this.#history.kind === 'feed') await store.deleteFeed('f');
    for (const name of this.#history.kind === 'feed' ? names : ['s']) await store.deleteStream(name);
    entries.jobs = [];
    this.#ledger.offsetDeleted();
    this.#source = await sourceOf(store, this.#history.kind);
    await this.#append();
  }

  async #restore(): Promise<void> {
    if (this.#backup === undefined) return;
    this.#note('restore');
    this.#host.kill();
    this.#machine.restore(this.#backup.image);
    this.#ledger.entries = this.#backup.entries;
    this.#ledger.restarted();
    this.#backup = undefined;
    this.#hasPending = true;
    await this.#boot();
  }
}

/** Rejects with the first fault, and with the steps that have led to it. */
export async function playOperator(t: TestContext, history: History, counts: Counts): Promise<void> {
  const operator = new Operator(t, history, counts);
  await operator.play().catch((cause: unknown) => {
    throw new Error(`${String(cause)}\nseed ${history.seed}: ${operator.steps.join(', ')}`, { cause });
  });
}
