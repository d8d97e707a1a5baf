/** A running `teller-child.ts`, and what it was told. */
import assert from 'node:assert/strict';
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import type { Fate } from '../support/ledger.ts';
import type { TellerTask } from './teller-child.ts';
import { SAME_WORKERS } from '../support/child-options.ts';

const CHILD = join(import.meta.dirname, 'teller-child.ts');

export class TellerProcess {
  acknowledged = 0;
  /** Acknowledged or refused. */
  answered = 0;
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #ended: Promise<unknown>;
  #errors = '';
  #hasEnded = false;
  #onCommit: (() => void) | undefined;

  constructor(task: TellerTask, fates: Map<string, Fate>) {
    this.#child = spawn(process.execPath, [...SAME_WORKERS, CHILD, JSON.stringify(task)]);
    this.#ended = once(this.#child, 'close').then(() => (this.#hasEnded = true));
    this.#child.stderr.on('data', (text: Buffer) => (this.#errors += text.toString()));
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      const [name, fate] = line.split(' ') as [string, Fate];
      fates.set(name, fate);
      if (fate === 'acknowledged') this.acknowledged += 1;
      if (fate === 'unknown') this.#onCommit?.();
      else this.answered += 1;
    });
  }

  assertRunning(): void {
    assert.ok(!this.#hasEnded, `a teller has ended: ${this.#errors}`);
  }

  /** `delay` milliseconds after its next commit has begun. */
  async killInCommit(delay: number): Promise<void> {
    this.#onCommit = () => setTimeout(() => this.#child.kill('SIGKILL'), delay);
    await this.#ended;
    assert.equal(this.#child.signalCode, 'SIGKILL', this.#errors);
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }

  async finish(): Promise<void> {
    this.#child.stdin.write('finish\n');
    await this.#ended;
    assert.equal(this.#child.exitCode, 0, this.#errors);
  }
}
