/**
 * Keeps the changes that callers make off the disk until the store may write. Such a change is an *edit*. Flushes,
 * retention and compaction are *upkeep*, which does not pass the gate: every copy of a store would do the same.
 */
import { Signal } from './signal.ts';

export class ChangeGate {
  /** Counts the edits that bypass the WAL. */
  edits: number = 0;
  hasOpened: boolean = false;
  /** Called when the first edit has to wait. */
  onAsked: () => void = () => undefined;
  readonly #settled = new Signal();
  readonly #actions: (() => void)[] = [];
  #state: 'shut' | 'asked' | 'open' | Error = 'shut';

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Whether an edit waits. */
  get isAsked(): boolean {
    return this.#state === 'asked';
  }

  get refusal(): Error | undefined {
    return typeof this.#state === 'string' ? undefined : this.#state;
  }

  /** Resolves when the gate is open or has refused. */
  async ask(): Promise<void> {
    if (this.#state !== 'shut' && this.#state !== 'asked') return;
    const settled = this.#settled.wait();
    if (this.#state === 'shut') {
      this.#state = 'asked';
      this.onAsked();
    }
    await settled;
  }

  /** As `ask`, but rejects with the refusal. */
  async pass(): Promise<void> {
    await this.ask();
    if (this.refusal !== undefined) throw this.refusal;
  }

  /** Calls `action` each time that the gate opens, without asking for that. */
  whenOpened(action: () => void): void {
    this.#actions.push(action);
  }

  open(): void {
    if (this.isOpen || this.refusal !== undefined) return;
    this.#state = 'open';
    this.hasOpened = true;
    for (const action of this.#actions) action();
    this.#settled.notify();
  }

  shut(): void {
    if (this.isOpen) this.#state = 'shut';
  }

  /** Final, also for a gate that was open. */
  refuse(error: Error): void {
    this.#state = this.refusal ?? error;
    this.#settled.notify();
  }
}
