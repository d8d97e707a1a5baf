/** A sender in another thread, as the command sees it. */
import { Worker } from 'node:worker_threads';
import { workerFiles } from '../../thread/worker-files.ts';
import { workerOptions } from '../../thread/worker-options.ts';
import type { Connections } from './connection-pool.ts';
import { TimeHistogram } from './histogram.ts';
import type { PayloadFile } from './payload-file.ts';
import type { Phase } from './plan.ts';
import { addCounts, type LoadSource, newCounts, type SenderCounts } from './sender.ts';
import type { LoadOrder, LoadReply, LoadThreadData } from './thread-messages.ts';

export class ThreadSender implements LoadSource {
  inFlight: number = 0;
  unsent: number = 0;
  held: number = 0;
  utilization: number = 0;
  /** Only for a server. */
  readonly connections: Connections = {
    open: (count, signal) => this.#carryOut({ type: 'open', count }, signal),
    close: async () => {
      await this.#carryOut({ type: 'close' });
    },
  };
  readonly #worker: Worker;
  readonly #ready: Promise<unknown>;
  #counts: SenderCounts = newCounts();
  /** A thread that reaches it throws a copy, which has no code. */
  #payloadFailure: Error | undefined;
  #done: (refusal: string | undefined) => void = () => undefined;
  #failed: (error: unknown) => void = () => undefined;

  private constructor(data: LoadThreadData, payload: PayloadFile | undefined) {
    this.#worker = new Worker(workerFiles.load, {
      workerData: data,
      transferList: 'handle' in data.access ? data.access.handle.transferList : [],
      name: 'millrace-load',
      ...workerOptions(),
    });
    this.#ready = this.#awaited();
    this.#worker.on('message', (reply: LoadReply) => {
      if (reply.type === 'more') void this.#sendPart(payload as PayloadFile);
      else this.#receive(reply);
    });
    this.#worker.on('error', (error) => {
      this.#failed(this.#payloadFailure ?? error);
    });
  }

  /** Resolves when the thread has its streams. */
  static async start(data: LoadThreadData, payload: PayloadFile | undefined): Promise<ThreadSender> {
    const sender = new ThreadSender(data, payload);
    await sender.#ready;
    return sender;
  }

  takeCounts(): SenderCounts {
    const counts = this.#counts;
    this.#counts = newCounts();
    return counts;
  }

  async run(phase: Phase, start: number, signal: AbortSignal): Promise<void> {
    this.takeCounts();
    await this.#carryOut({ type: 'run', phase, start }, signal);
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }

  #carryOut(order: LoadOrder, signal?: AbortSignal): Promise<string | undefined> {
    const done = this.#awaited();
    const stop = (): void => this.#order({ type: 'stop' });
    if (signal?.aborted === true) stop();
    this.#order(order);
    signal?.addEventListener('abort', stop, { once: true });
    return done.finally(() => signal?.removeEventListener('abort', stop));
  }

  async #sendPart(payload: PayloadFile): Promise<void> {
    const part = await payload.nextPart().catch((error: unknown) => (this.#payloadFailure = error as Error));
    this.#order({ type: 'part', part });
  }

  #awaited(): Promise<string | undefined> {
    return new Promise((resolve, reject) => {
      this.#done = resolve;
      this.#failed = reject;
    });
  }

  #order(order: LoadOrder): void {
    this.#worker.postMessage(order);
  }

  #receive(reply: LoadReply): void {
    if (reply.type === 'ready') this.#done(undefined);
    if (reply.type === 'done') this.#done(reply.refusal);
    // Under `--watch`, Node posts messages of its own on this port.
    if (reply.type !== 'counts') return;
    const { counts, state } = reply;
    const latency = TimeHistogram.deserialize(counts.latency);
    addCounts(this.#counts, { ...counts, latency, lateness: TimeHistogram.deserialize(counts.lateness) });
    Object.assign(this, state);
  }
}
