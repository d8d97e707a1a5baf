/** Ends one attempt of a request when it makes no progress. */
import { systemClock } from '../../base/clock.ts';
import { clearTimeout, setTimeout } from '../../base/event-loop.ts';
import { noteProgress, noteUpload } from '../../base/stall-watch.ts';
import type { StallLimit } from './stall-limit.ts';

/** Milliseconds, stretched like the limit of small requests: a dead address should not take a whole timeout. */
const CONNECT_TIMEOUT = 5_000;
/** For so many timeouts, a server that sends blanks while it works is believed. */
const BUSY_TIMEOUTS = 20;

/** The SDK passes nothing but the signal on to the transport. */
const bySignal = new WeakMap<object, Watch>();

export class Watch {
  /** The request has reached the transport, which obeys the signal. What comes before does not. */
  isSigned = false;
  readonly #stallLimit: StallLimit;
  readonly #controller = new AbortController();
  readonly #startedAt: number = systemClock.monotonic();
  /** Until then every byte is progress. */
  readonly #busyUntil: number;
  #timer: NodeJS.Timeout | undefined;
  /** Of requests without a body, when this one began. */
  readonly #smallLimit: number;
  #limit: number;
  #bodyBytes = 0;
  /** Since the last progress. */
  #movedBytes = 0;
  /** When the silence began, not counting the time in which nobody waited. */
  #silentSince: number = this.#startedAt;
  #pausedAt: number = this.#startedAt;
  #longestSilence = 0;
  #isExpired = false;
  #hasProgressed = false;

  constructor(stallLimit: StallLimit, isLengthy: boolean = false) {
    this.#stallLimit = stallLimit;
    this.#smallLimit = stallLimit.limitOf(0);
    this.#limit = this.#smallLimit;
    this.#busyUntil = this.#startedAt + (isLengthy ? BUSY_TIMEOUTS * stallLimit.timeout : 0);
    bySignal.set(this.signal, this);
  }

  static of(signal: object | undefined): Watch | undefined {
    return signal && bySignal.get(signal);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get limit(): number {
    return this.#limit;
  }

  get isExpired(): boolean {
    return this.#isExpired;
  }

  get hasProgressed(): boolean {
    return this.#hasProgressed;
  }

  /** Milliseconds from the start to the last progress. */
  get usefulTime(): number {
    return this.#silentSince - this.#startedAt;
  }

  /** Time runs only while `work` is awaited: a reader that takes its time is no stall. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    this.#silentSince += systemClock.monotonic() - this.#pausedAt;
    this.#arm();
    try {
      return await work();
    } finally {
      clearTimeout(this.#timer);
      this.#timer = undefined;
      this.#pausedAt = systemClock.monotonic();
    }
  }

  connecting(): void {
    this.#restart(this.#smallLimit * Math.min(1, CONNECT_TIMEOUT / this.#stallLimit.timeout));
  }

  connected(bodyBytes: number): void {
    this.#bodyBytes = bodyBytes;
    this.#restart(bodyBytes === 0 ? this.#smallLimit : this.#stallLimit.limitOf(bodyBytes));
  }

  /** In either direction. */
  moved(bytes: number): void {
    this.#movedBytes += bytes;
    if (this.#movedBytes >= this.#stallLimit.stepBytes) (this.#bodyBytes > 0 ? noteUpload : noteProgress)();
    if (this.#movedBytes >= this.#stallLimit.stepBytes || systemClock.monotonic() < this.#busyUntil) this.progressed();
  }

  progressed(): void {
    this.#hasProgressed = true;
    this.#restart(this.#limit);
  }

  succeeded(): void {
    this.#stallLimit.succeeded(this.#bodyBytes, Math.max(this.#longestSilence, this.#pausedAt - this.#silentSince));
  }

  /** Call it only if the expiry is what made the attempt fail. */
  timedOut(): void {
    this.#stallLimit.timedOut(this.#bodyBytes, this.#bodyBytes === 0 ? this.#smallLimit : this.#limit);
  }

  abort(): void {
    this.#controller.abort();
  }

  #restart(limit: number): void {
    if (this.#timer === undefined || this.#isExpired) return;
    const now = systemClock.monotonic();
    this.#longestSilence = Math.max(this.#longestSilence, now - this.#silentSince);
    this.#silentSince = now;
    this.#movedBytes = 0;
    this.#limit = limit;
    this.#arm();
  }

  #arm(): void {
    clearTimeout(this.#timer);
    const expire = (): void => {
      this.#isExpired = true;
      this.abort();
    };
    this.#timer = setTimeout(expire, Math.max(0, this.#silentSince + this.#limit - systemClock.monotonic()));
  }
}
