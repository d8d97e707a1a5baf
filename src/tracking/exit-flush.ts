/** Writes buffered consumer offsets when the program ends by itself without `close()`. */
import type { Timers } from '../base/timers.ts';
import { isMillraceError } from '../errors/millrace-error.ts';

/** A `beforeExit` listener that keeps moving offsets back and forth must not keep the process alive for ever. */
const FLUSHES_MAX = 10;

interface LateOffset {
  readonly offset: number | undefined;
  readonly highest: number;
}

export class ExitFlush {
  readonly #timers: Timers;
  readonly #flush: () => Promise<void>;
  /** Since a consumer last advanced. */
  #flushes = 0;
  #cancel: (() => void) | undefined;
  /**
   * Offsets stored since the first flush. Each flush causes another `beforeExit`, so a listener of the program that
   * stores the same offset every time would otherwise never let it end.
   */
  #late: Map<string, LateOffset> | undefined;

  constructor(timers: Timers, flush: () => Promise<void>) {
    this.#timers = timers;
    this.#flush = flush;
  }

  /** A consumer's offset was stored, or deleted. */
  stored(streamId: number, reference: string, offset: number | undefined): void {
    if (this.#late !== undefined) {
      const key = `${streamId} ${reference}`;
      const before = this.#late.get(key);
      if (before !== undefined && before.offset === offset) return;
      const highest = Math.max(before?.highest ?? -1, offset ?? -1);
      if (before !== undefined && highest > before.highest) this.#flushes = 0;
      this.#late.set(key, { offset, highest });
    }
    this.#cancel ??= this.#timers.beforeExit?.(() => void this.#run());
  }

  stop(): void {
    this.#cancel?.();
  }

  async #run(): Promise<void> {
    if (++this.#flushes > FLUSHES_MAX) {
      process.emitWarning('millrace no longer writes consumer offsets at exit, as they keep changing: call close()');
      return;
    }
    this.#cancel = undefined;
    this.#late ??= new Map();
    const release = this.#timers.hold();
    try {
      await this.#flush();
    } catch (error) {
      const message = `millrace could not write consumer offsets at an exit without close(): ${String(error)}`;
      process.emitWarning(message, isMillraceError(error) ? { code: error.code } : {});
    } finally {
      release();
    }
  }
}
