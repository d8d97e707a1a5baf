/**
 * Writes buffered consumer offsets when the program ends by itself without `close()`. In this file, a *flush* is such a
 * write. It runs on Node's `beforeExit` event.
 */
import type { Timers } from '../base/timers.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { warn } from '../errors/warnings.ts';

/**
 * The most flushes at exit. Without a limit, a `beforeExit` listener or an unreferenced timer that stores a new offset
 * each time would keep the process alive for ever.
 */
const FLUSHES_MAX = 100;

export class ExitFlush {
  readonly #timers: Timers;
  readonly #flush: () => Promise<void>;
  #flushes = 0;
  #cancel: (() => void) | undefined;
  /**
   * Each consumer's latest offset since the first flush, so that storing it again causes no new flush. Each flush leads
   * to another `beforeExit`, so a listener that stores the same offset on every such event would otherwise cause flush
   * after flush.
   */
  #late: Map<string, number | undefined> | undefined;

  constructor(timers: Timers, flush: () => Promise<void>) {
    this.#timers = timers;
    this.#flush = flush;
  }

  /**
   * Called whenever a consumer's offset is stored or deleted outside a batch. Arranges a flush for when the process is
   * about to exit.
   */
  stored(streamId: number, reference: string, offset: number | undefined): void {
    if (this.#late !== undefined) {
      const key = `${streamId} ${reference}`;
      if (this.#late.has(key) && this.#late.get(key) === offset) return;
      this.#late.set(key, offset);
    }
    this.#cancel ??= this.#timers.beforeExit?.(() => void this.#run());
  }

  stop(): void {
    this.#cancel?.();
  }

  async #run(): Promise<void> {
    if (++this.#flushes > FLUSHES_MAX) {
      warn(
        'MILLRACE_OFFSETS_UNSAVED',
        'millrace no longer writes consumer offsets at exit, as they keep changing: call close()',
      );
      return;
    }
    this.#cancel = undefined;
    this.#late ??= new Map();
    const release = this.#timers.hold();
    try {
      await this.#flush();
    } catch (error) {
      const message = `millrace could not write consumer offsets at an exit without close(): ${String(error)}`;
      warn(isMillraceError(error) ? error.code : 'MILLRACE_OFFSETS_UNSAVED', message);
    } finally {
      release();
    }
  }
}
