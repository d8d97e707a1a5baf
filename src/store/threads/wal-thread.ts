/** The WAL worker as the store sees it: started, watched, stopped. */
import { fileURLToPath } from 'node:url';
import { limitedAddressSpace } from '../../base/address-space.ts';
import { hasDescriptors, LOOP_DESCRIPTORS, shortageError } from '../../base/descriptors.ts';
import { queueMicrotask } from '../../base/event-loop.ts';
import type { Delegate } from '../../base/file-system.ts';
import { MillraceError, deserializeError } from '../../errors/millrace-error.ts';
import { asOutOfMemory } from '../../errors/out-of-memory.ts';
import { allocateDoorbell, Doorbell } from '../../ring/doorbell.ts';
import type { CompressionState } from '../../wal/compression-state.ts';
import type { LaneErasure } from '../../wal/eraser.ts';
import type { LaneAssignment } from '../../wal/writer.ts';
import type { ChangeReply, WalReply, WalRequest } from '../../wal/messages.ts';
import { startProblem } from '../../thread/entry-check.ts';
import { workerFiles } from '../../thread/worker-files.ts';
import { CompressorThread } from './compressor-thread.ts';
import { hasThreadDescriptors } from './thread-shortage.ts';
import type { WalObserver, WalRunner } from './wal-runner.ts';
import { WalWorker } from './wal-workers.ts';

/** For the lock, the manifest and the slot files, which are opened while the worker loads. */
const RECOVERY_DESCRIPTORS = 12;

/** Deno's descriptors are those of one thread. */
const SHARES_DESCRIPTORS: boolean = !('Deno' in globalThis);

export const NOBODY: WalObserver = { ready: () => undefined, failed: () => undefined };

type Waiting<Result = void> = Omit<PromiseWithResolvers<Result>, 'promise'>;

export class WalThread implements WalRunner {
  readonly bell: SharedArrayBuffer;
  readonly doorbell: Doorbell;
  #worker: WalWorker | undefined;
  #compressor: CompressorThread | undefined;
  #observer: WalObserver | undefined;
  #ended = false;
  #failure: MillraceError | undefined;
  /** Whether an append waits. */
  #waiting = false;
  #stopping: Promise<void> | undefined;
  #onEnd: (() => void) | undefined;
  /** Lanes of the start that are not open yet: their replies come first. */
  #starting = 0;
  readonly #adding: Waiting[] = [];
  readonly #erasing: Waiting[] = [];
  readonly #changing: Waiting<boolean>[] = [];

  constructor(bell: SharedArrayBuffer = allocateDoorbell()) {
    this.bell = bell;
    this.doorbell = new Doorbell(bell);
  }

  /** Not where resources are short: recovery needs them first. `start` replaces a worker that has ended by then. */
  preload(): void {
    if (limitedAddressSpace() !== undefined || !hasThreadDescriptors(RECOVERY_DESCRIPTORS)) return;
    try {
      this.#worker = this.#takeWorker();
    } catch {
      // `start` tries again, and reports the failure.
    }
  }

  start(
    directory: string,
    lanes: readonly LaneAssignment[],
    observer: WalObserver,
    compression?: CompressionState,
  ): void {
    this.#observer = observer;
    this.#starting = Math.max(1, lanes.length);
    if (this.#worker === undefined && !hasDescriptors(LOOP_DESCRIPTORS)) {
      queueMicrotask(() => this.#fail(shortageError('the WAL worker cannot start')));
      return;
    }
    this.#worker ??= this.#takeWorker();
    this.#worker.serve({ directory, doorbell: this.bell, lanes, compression });
    if (compression !== undefined) {
      this.#compressor = new CompressorThread(this.bell, compression, (error) => observer.compressorFailed?.(error));
      for (const lane of lanes) this.#compressor.add(lane);
    }
  }

  #takeWorker(): WalWorker {
    const file = fileURLToPath(workerFiles.wal);
    const lost = (error: MillraceError): void => {
      if (this.#observer === undefined) this.#worker = undefined;
      else if (this.#worker === worker) this.#fail(error);
    };
    const worker = WalWorker.take(file, {
      receive: (reply) => this.#receive(reply),
      failed: (error) => {
        const problem = this.#starting > 0 && startProblem(file, `the WAL worker of ${file} cannot start`, error);
        lost(asOutOfMemory(error) ?? (problem || died(error, file)));
      },
      exited: (status) => {
        lost(died(new Error(`it exited with status ${status}`), file));
        if (this.#worker === worker) this.#onEnd?.();
      },
      released: () => {
        this.#worker = undefined;
        this.#onEnd?.();
      },
    });
    return worker;
  }

  keepAlive(waiting: boolean): void {
    this.#waiting = waiting;
    this.#keepAlive();
  }

  #keepAlive(): void {
    if (this.#ended) return;
    const isAsked = this.#adding.length + this.#erasing.length + this.#changing.length > 0;
    if (this.#waiting || isAsked || this.#onEnd !== undefined) this.#worker?.thread.ref();
    else this.#worker?.thread.unref();
  }

  async addLane(lane: LaneAssignment): Promise<void> {
    await this.#ask({ type: 'add-lane', lane }, this.#adding);
    this.#compressor?.add(lane);
  }

  erase(lanes: readonly LaneErasure[]): Promise<void> {
    return this.#ask({ type: 'erase', lanes }, this.#erasing);
  }

  readonly delegate: Delegate = (change, fence) => {
    if (fence === undefined || this.#observer === undefined || this.#worker === undefined || this.#ended)
      return undefined;
    if (change.type === 'commit' && !SHARES_DESCRIPTORS) return undefined;
    // The caller must not overtake the changes that the worker still has.
    return this.#stopping?.then(() => false) ?? this.#ask({ type: 'change', change, fence }, this.#changing);
  };

  #changed({ error, systemError }: ChangeReply): void {
    const waiting = this.#changing.shift();
    if (error !== undefined) waiting?.reject(deserializeError(error));
    else if (systemError === undefined) waiting?.resolve(true);
    else waiting?.reject(Object.assign(new Error(systemError.message), systemError));
    this.#keepAlive();
  }

  #ask<Result>(request: WalRequest, waiting: Waiting<Result>[]): Promise<Result> {
    return new Promise((resolve, reject) => {
      // A request behind `stop` would reach the worker's next store.
      if (this.#ended || this.#stopping !== undefined) {
        reject(this.#failure ?? stopped());
        return;
      }
      waiting.push({ resolve, reject });
      this.#keepAlive();
      this.#send(request);
    });
  }

  async stop(): Promise<void> {
    // Terminating a worker that is still loading would leak the descriptors of its modules.
    if (this.#observer === undefined && this.#worker !== undefined) this.start('', [], NOBODY);
    await (this.#stopping ??= this.#stopWorker());
    await this.#compressor?.stop();
  }

  async #stopWorker(): Promise<void> {
    if (this.#ended || this.#worker === undefined) return;
    const ended = new Promise<void>((resolve) => (this.#onEnd = resolve));
    this.#keepAlive();
    this.#send({ type: 'stop' });
    await ended;
  }

  #send(request: WalRequest): void {
    this.#worker?.send(request);
    this.doorbell.ring();
  }

  #receive(reply: WalReply): void {
    if (reply.type === 'changed') this.#changed(reply);
    if (reply.type === 'ready') {
      this.#observer?.ready(reply.mode);
      if (this.#starting > 0) this.#starting -= 1;
      else this.#adding.shift()?.resolve();
      this.#keepAlive();
    }
    if (reply.type === 'refused') {
      this.#adding.shift()?.reject(deserializeError(reply.error));
      this.#keepAlive();
    }
    if (reply.type === 'erased') {
      if (reply.error === undefined) this.#erasing.shift()?.resolve();
      else this.#erasing.shift()?.reject(deserializeError(reply.error));
      this.#keepAlive();
    }
    if (reply.type === 'backlog') this.#compressor?.start();
    if (reply.type === 'failed') this.#fail(deserializeError(reply.error), true);
    if (reply.type === 'stopped') this.#ended = true;
  }

  /** `isBetweenChanges`: none was begun. Otherwise its sync may have failed, and it must not be repeated. */
  #fail(error: MillraceError, isBetweenChanges: boolean = this.#starting > 0): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#failure = error;
    void this.#compressor?.stop();
    for (const { reject } of [...this.#adding.splice(0), ...this.#erasing.splice(0)]) reject(error);
    for (const { resolve, reject } of this.#changing.splice(0)) {
      if (isBetweenChanges) resolve(false);
      else reject(error);
    }
    this.#observer?.failed(error);
  }
}

function died(cause: Error, file: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_WORKER_DIED',
    `the WAL worker of ${file} ended: ${String(cause)}: appends that were not acknowledged may be lost; ` +
      'open the store again',
    { details: { file }, cause },
  );
}

function stopped(): MillraceError {
  return new MillraceError('ERR_MILLRACE_WORKER_DIED', 'the WAL worker was stopped: open the store again');
}
