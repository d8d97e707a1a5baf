/** Runs a store's background work. A task supplies its pass; timing, overlap, failures and closing are decided here. */
import { isMillraceError } from '../errors/millrace-error.ts';
import { warn } from '../errors/warnings.ts';
import { messageOf } from './any-error.ts';
import { backoff } from './backoff.ts';
import { finishesWithin } from './bounded-wait.ts';
import type { Announcer, ErrorMessage } from './channels.ts';
import type { Clock } from './clock.ts';
import { detached } from './detached.ts';
import type { Timers } from './timers.ts';
import { Turns } from './turns.ts';

/** How a background task has fared since the store was opened. */
export interface TaskStats {
  /** Failed passes, and failures that a pass went on after. */
  failures: number;
  /** Code of the last failure. */
  lastError: string | undefined;
  /** When the last pass without a failure ended, in milliseconds since the epoch. */
  lastSuccessAt: number | undefined;
}

/** `docs/internals/architecture.md#background-work` says what each does. */
type TaskName =
  | 'compaction'
  | 'housekeeping'
  | 'expiry'
  | 'flushes'
  | 'space'
  | 'journals'
  | 'offsets'
  | 'refresh'
  | 'replica'
  | 'settings'
  | 'statistics';

/** A pass that resolves with `'skipped'` is neither a success nor a failure. */
type Pass = (signal: AbortSignal) => Promise<unknown>;
type Origin = Pick<ErrorMessage, 'where' | 'task'>;

export class Background {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly announcer: Announcer | undefined;
  readonly #tasks = new Map<string, Task>();

  constructor(clock: Clock, timers: Timers, announcer?: Announcer) {
    this.clock = clock;
    this.timers = timers;
    this.announcer = announcer;
  }

  /** The task of that name. The first call creates it. */
  task(name: TaskName, where: ErrorMessage['where'] = 'background'): Task {
    return this.#tasks.getOrInsertComputed(name, () => new Task(this, { where, task: name }));
  }

  stats(): Record<string, TaskStats> {
    return Object.fromEntries(Array.from(this.#tasks, ([name, { stats }]) => [name, { ...stats }]));
  }

  /** Gives last passes `time`, and then `grace` to give up. Whatever hangs or is left is for the next process. */
  async finish(passes: Pass, time: number, grace: number = 0): Promise<void> {
    const late = new AbortController();
    const ended = passes(late.signal);
    await finishesWithin(ended, time, this.timers, { keepAlive: true }).finally(() => late.abort());
    if (grace > 0) await finishesWithin(ended, grace, this.timers, { keepAlive: true });
  }
}

export class Task {
  readonly stats: TaskStats = { failures: 0, lastError: undefined, lastSuccessAt: undefined };
  /** Every pass takes one, and so may other work that must not overlap a pass. */
  readonly turns: Turns = new Turns();
  readonly #background: Background;
  readonly #origin: Origin;
  readonly #stopping = new AbortController();
  #pass: Pass | undefined;
  #cancelTimer: (() => void) | undefined;
  #isWoken = false;
  #hasWarned = false;
  /** In the running pass, which may reject with one of them. */
  #reported: Set<unknown> | undefined;

  constructor(background: Background, origin: Origin) {
    this.#background = background;
    this.#origin = origin;
  }

  /** Aborted by `stop`. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** Whether a background pass waits for its turn. */
  get isWoken(): boolean {
    return this.#isWoken;
  }

  /** Runs `pass` at a fixed rate, leaving out the ticks at which the task is busy. Replaces an earlier schedule. */
  every(interval: number, pass: Pass): void {
    this.#schedule(pass, (timers) => timers.every(interval, () => this.turns.isIdle && this.wake()));
  }

  /** For passes that may take long: a `pause` precedes each, and doubles up to `pauseMax` while they reject. */
  repeat(pause: number, pauseMax: number, pass: Pass, rejections: number = 0): void {
    const once: Pass = (signal) => {
      this.#cancelTimer?.();
      const result = pass(signal);
      const again = (count: number) => (): void => this.repeat(pause, pauseMax, pass, count);
      result.then(again(0), again(rejections + 1));
      return result;
    };
    this.#schedule(once, (timers) => timers.after(backoff(rejections, pause, pauseMax), () => this.wake()));
  }

  /** Has the next background pass start as soon as the task is free. */
  wake(): void {
    if (this.#isWoken) return;
    this.#isWoken = true;
    void this.attempt(async () => {
      this.#isWoken = false;
      return this.#pass?.(this.signal) ?? 'skipped';
    });
  }

  /** Runs a pass in its turn and records the outcome. Also after `stop`, for a last pass. */
  run<T>(pass: () => Promise<T>): Promise<T> {
    return this.turns.take(async () => {
      const reported = (this.#reported = new Set());
      try {
        const result = await pass();
        if (result !== 'skipped' && reported.size === 0) this.stats.lastSuccessAt = this.#background.clock.now();
        return result;
      } catch (error) {
        if (!reported.has(error)) this.failed(error);
        throw error;
      } finally {
        this.#reported = undefined;
      }
    });
  }

  /** As `run`, for a pass that belongs to no caller. Never rejects. */
  async attempt(pass: () => Promise<unknown>): Promise<void> {
    await Promise.allSettled([detached(() => this.run(pass))]);
  }

  /** Counts and announces a failure. Work that was cancelled or cut off by closing has not failed. */
  readonly failed: (error: unknown, where?: Origin['where']) => void = (error, where = this.#origin.where) => {
    if (isMillraceError(error, 'ERR_MILLRACE_CLOSED') || isMillraceError(error, 'ERR_MILLRACE_ABORTED')) return;
    this.#reported?.add(error);
    this.stats.failures += 1;
    this.stats.lastError = isMillraceError(error) ? error.code : String(error);
    const { announcer } = this.#background;
    announcer?.tell('error', () => ({ ...this.#origin, where, error }));
    const mayPass = isMillraceError(error) && error.retryable;
    if (this.#hasWarned || mayPass || announcer?.isHeard('error', where) !== false) return;
    this.#hasWarned = true;
    warn('MILLRACE_BACKGROUND_FAILED', `millrace's task ${this.#origin.task} failed: ${messageOf(error)}`);
  };

  /** Starts no further background pass, and signals the running one to end. Final. */
  stop(): void {
    this.#cancelTimer?.();
    this.#pass = undefined;
    this.#stopping.abort();
  }

  #schedule(pass: Pass, setTimer: (timers: Timers) => () => void): void {
    if (this.signal.aborted) return;
    this.#cancelTimer?.();
    this.#pass = pass;
    this.#cancelTimer = setTimer(this.#background.timers);
  }
}
