/** Plays a history, and calls the oracle whenever the store owes what it has promised. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import type { CompactRequest } from '../../src/compaction/agent.ts';
import { SEED } from '../support/seed.ts';
import { coded } from '../support/test-store.ts';
import { anyHistory, DAY, type History, HOUR, MINUTE, type Step, YEAR } from './history.ts';
import { CATCH_UP, type Connect, DIRECTORY, Machine } from './machine.ts';
import { checkErased, checkSpace, checkStored, MARKER } from './oracle.ts';
import { findIn, storedFiles } from './stored-bytes.ts';
import { Subject } from './subject.ts';

/** Age rules pause this long after the clock jumps. */
const CLOCK_PAUSE = 10 * MINUTE;
/** How often the store looks at the clock. */
const CLOCK_LOOK = 10_000;
/** The inputs of a killed job stay leased this long. */
const LEASE = MINUTE;
/** A shared store cannot tell a dead process's files from those being written, until they are idle and swept. */
const SHARED_LEFTOVERS = 3 * HOUR;
const RING = { slots: 2, slotBytes: 256 * 1024 };

export interface Backend {
  readonly hasWal: boolean;
  /** Default the embedded coordinator. */
  readonly connect?: Connect;
}

/** Tries random histories, five times as many with a seed other than the gate's. Prints a failing one, shrunk. */
export async function checkHistories(
  count: number,
  play: (history: History) => Promise<unknown>,
  histories: fc.Arbitrary<History> = anyHistory,
): Promise<void> {
  // Shrinking has a budget, or a failure would end in the runner's timeout instead of a report.
  let attemptsLeft = Infinity;
  const property = fc.property(histories, async (history) => {
    if ((attemptsLeft -= 1) < 0) return;
    try {
      await play(history);
    } catch (error) {
      attemptsLeft = Math.min(attemptsLeft, 15 * count);
      throw error;
    }
  });
  await fc.assert(property, {
    numRuns: SEED === 1 ? count : 5 * count,
  });
}

/** Resolves with the most compressed blocks that one process wrote. */
export async function playHistory(history: History, backend: Backend): Promise<number> {
  const machine = new Machine(backend.connect);
  try {
    return await new Run(machine, history, backend).play();
  } finally {
    machine.kill();
  }
}

class Run {
  readonly #machine: Machine;
  readonly #history: History;
  readonly #subject: Subject;
  readonly #isShared: boolean;
  /** When a clock that is ahead may first be believed; `undefined` while it is right. */
  #wrongFrom: number | undefined;
  /** When age rules resumed after the last correction of the clock. Running deadlines start again then. */
  #rightFrom = 0;
  #leftoversUntil = 0;

  constructor(machine: Machine, history: History, { hasWal, connect }: Backend) {
    const wal = history.flushesLate ? { ...RING, flushInterval: DAY } : RING;
    this.#machine = machine;
    this.#history = history;
    this.#subject = new Subject(machine, history, hasWal ? { wal } : { wal: false, diskless: RING });
    this.#isShared = connect !== undefined;
  }

  async play(): Promise<number> {
    let compressedBlocks = 0;
    await this.#open();
    for (const step of this.#history.steps) {
      await this.#take(step);
      this.#allowRemovals();
      await this.#machine.finish(this.#subject.read(false));
      compressedBlocks = Math.max(compressedBlocks, this.#subject.store.stats().wal?.compression.blocks ?? 0);
    }
    if (this.#wrongFrom !== undefined) this.#toggleClock();
    await this.#take({ do: 'pass', time: 'to the next deadline' });
    // Outlasts any age limit plus deadline, then the tombstones that those jobs kept, then the last wait for a merge.
    // A small job may cover only part of a stream, and the rest may be copied for another's sake and wait again.
    const waits = this.#history.smallJobs === undefined ? [3 * DAY] : [3 * DAY, 3 * DAY];
    for (const time of [5 * DAY, ...waits, HOUR]) await this.#pass(time);
    await this.#checkRest();
    return compressedBlocks;
  }

  async #take(step: Step): Promise<void> {
    if (step.do === 'compact') await this.#compact(step.force);
    else if (step.do === 'interrupt') await this.#interrupt(step);
    else if (step.do === 'abort') await this.#abort(step.steps);
    else if (step.do === 'crash') await this.#crash(step);
    else if (step.do === 'reopen') await this.#reopen(step);
    else if (step.do === 'toggleClock') await this.#jump();
    else if (step.do === 'pass') await this.#pass(typeof step.time === 'number' ? step.time : this.#untilDeadline());
    else await this.#machine.finish(this.#subject.change(step));
  }

  async #open(): Promise<void> {
    if (this.#wrongFrom !== undefined) this.#wrongFrom = 0;
    this.#allowRemovals();
    await this.#subject.open();
  }

  async #reopen({ downtime, togglesClock }: Extract<Step, { do: 'reopen' }>): Promise<void> {
    await this.#machine.finish(this.#subject.store.close());
    this.#machine.kill();
    this.#machine.time.passAtOnce(downtime);
    if (togglesClock) this.#toggleClock();
    await this.#open();
  }

  async #crash({ changes, power }: Extract<Step, { do: 'crash' }>): Promise<void> {
    const machine = this.#machine;
    const { store } = this.#subject;
    const { disk } = machine;
    const work = new Promise<unknown>((resolve, reject) => {
      let left = changes;
      disk.onStep = () => {
        if ((left -= 1) > 0) return;
        machine.kill(power);
        this.#leftoversUntil = machine.now + (this.#isShared ? SHARED_LEFTOVERS : LEASE);
        resolve(undefined);
      };
      if (changes === 0) resolve(undefined);
      else
        store
          .flush()
          .then(() => store.compact({ force: true }))
          .then(resolve, reject);
    });
    await machine.finish(work);
    if (machine.disk === disk) machine.kill(power);
    await this.#open();
  }

  async #abort(steps: number): Promise<void> {
    const machine = this.#machine;
    const abort = new AbortController();
    let left = steps;
    machine.onJob = (point): undefined => {
      if (point === 'end' && (left -= 1) === 0) abort.abort();
    };
    const compacting = this.#subject.store.compact({ force: true, signal: abort.signal });
    await machine.finish(compacting.catch(coded('ERR_MILLRACE_ABORTED')));
    machine.onJob = undefined;
  }

  async #interrupt({ at, change, skips = 0 }: Extract<Step, { do: 'interrupt' }>): Promise<void> {
    const machine = this.#machine;
    await machine.finish(this.#subject.store.flush());
    let resume = (): void => undefined;
    const resumed = new Promise<void>((resolve) => (resume = resolve));
    let left = skips;
    const reached = new Promise((resolve) => {
      machine.onJob = (point) => (point === at && (left -= 1) < 0 ? (resolve(undefined), resumed) : undefined);
    });
    const compacting = this.#subject.store.compact({ force: true });
    await machine.finish(Promise.race([reached, compacting]));
    await this.#take(change);
    this.#allowRemovals();
    machine.onJob = undefined;
    resume();
    await machine.finish(compacting);
  }

  /** Two jumps that cancel out between two looks at the clock would be invisible. */
  async #jump(): Promise<void> {
    this.#allowRemovals(CLOCK_LOOK);
    await this.#machine.pass(CLOCK_LOOK);
    this.#toggleClock();
  }

  #toggleClock(): void {
    const { now, time } = this.#machine;
    const corrects = this.#wrongFrom !== undefined;
    time.jump(corrects ? now : now + 5 * YEAR);
    this.#wrongFrom = corrects ? undefined : now + CLOCK_PAUSE;
    if (corrects) this.#rightFrom = now + CLOCK_PAUSE;
  }

  /** `ahead`: of what may happen until then. */
  #allowRemovals(ahead = 0): void {
    const { now, time } = this.#machine;
    for (const stream of this.#subject.streams) {
      stream.allowRemovals(now + ahead);
      if (now + ahead >= (this.#wrongFrom ?? Infinity)) stream.allowRemovals(time.now() + ahead);
    }
  }

  #untilDeadline(): number {
    const { now } = this.#machine;
    const waits = this.#subject.streams.flatMap((stream) =>
      [...stream.deaths(now).values()].map((diedAt) => stream.dueAt(Math.max(diedAt, this.#rightFrom)) - now),
    );
    const wait = Math.min(...waits.filter((time) => time > 0));
    return wait < Infinity ? wait : HOUR;
  }

  async #pass(milliseconds: number): Promise<void> {
    const machine = this.#machine;
    this.#allowRemovals(milliseconds);
    if (this.#history.by === 'compact') {
      await machine.pass(milliseconds, 0);
      return this.#compact(false);
    }
    await machine.pass(milliseconds);
    const since = machine.now - CATCH_UP;
    if (machine.awakeSince > since) return;
    this.#checkFiles(CATCH_UP);
    if (machine.lastWorkAt <= since && this.#isUndisturbed(CATCH_UP)) await this.#verify();
  }

  async #compact(force: boolean): Promise<void> {
    const isManual = this.#history.by === 'compact';
    const compact = async (request: CompactRequest = {}): Promise<void> => {
      // The store tells by their times what was written before the call.
      await this.#machine.pass(1);
      await this.#machine.finish(this.#subject.store.compact(request));
    };
    await compact({ force });
    if (isManual) this.#checkFiles(0);
    // A call may make more work due in two ways, and one can follow the other: it drops a record that held up expiry,
    // or leaves a run with nothing but tracking, which the next call replaces with a snapshot.
    await compact();
    const jobsOfNext = async (): Promise<number> => (await this.#machine.finish(this.#subject.store.compact())).jobs;
    if ((await jobsOfNext()) > 0) assert.equal(await jobsOfNext(), 0, 'rest: a fourth compact() runs jobs');
    if (isManual && this.#isUndisturbed(0)) await this.#verify();
  }

  /** `lag`: how long the store may take to notice something. It does not extend deadlines. */
  #checkFiles(lag: number): void {
    const { now, disk } = this.#machine;
    const { streams } = this.#subject;
    const files = storedFiles(disk, DIRECTORY);
    const found = findIn(files, MARKER);
    this.#allowRemovals();
    checkStored(found, streams);
    if (!this.#isUndisturbed(lag)) return;
    for (const stream of streams) checkErased(found, stream, now, this.#rightFrom);
    checkSpace(files, streams, now - lag - 1);
  }

  /** Whether neither a wrong clock nor a crash has held the store up for that long. */
  #isUndisturbed(time: number): boolean {
    return this.#wrongFrom === undefined && this.#machine.now - time >= Math.max(this.#rightFrom, this.#leftoversUntil);
  }

  async #verify(): Promise<void> {
    const { problems, overdueBytes } = await this.#machine.finish(this.#subject.store.verify());
    assert.deepEqual({ problems, overdueBytes }, { problems: [], overdueBytes: 0 });
  }

  /** Nothing is due any more, or will be. */
  async #checkRest(): Promise<void> {
    const machine = this.#machine;
    const { store } = this.#subject;
    const { now } = machine;
    await this.#pass(HOUR);
    await machine.finish(store.compact());
    assert.ok(machine.lastWorkAt <= now, 'rest: jobs run with nothing due');
    await machine.finish(this.#subject.read(true));
    await machine.finish(store.close());
  }
}
