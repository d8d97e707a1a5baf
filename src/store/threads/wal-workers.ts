/** Starts WAL workers, and keeps those of closed stores for the stores that are opened next. */
import { limitedAddressSpace } from '../../base/address-space.ts';
import { addFileCache } from '../../base/descriptors.ts';
import { systemTimers } from '../../base/timers.ts';
import { allocateDoorbell, Doorbell } from '../../ring/doorbell.ts';
import { entryProblem } from '../../thread/entry-check.ts';
import { type PollingWorker, startPollingWorker } from '../../thread/polling-worker.ts';
import { workerOptions } from '../../thread/worker-options.ts';
import type { WalReply, WalRequest, WalWorkerData } from '../../wal/messages.ts';
import { hasThreadDescriptors } from './thread-shortage.ts';

const SPARES_MAX = 4;
/** Milliseconds that a worker waits for its next store. */
const SPARE_TIME = 5_000;

/** The store that a worker serves. */
export interface WalWorkerUser {
  receive(reply: WalReply): void;
  failed(error: Error): void;
  exited(status: number): void;
  /** The worker has stopped, and is no longer this user's. */
  released(): void;
}

/** The newest is last. Each has the function that cancels its timer. */
const spares = new Map<WalWorker, () => void>();

export class WalWorker {
  readonly thread: PollingWorker;
  /** Wakes the worker while it has no store. */
  readonly #doorbell: Doorbell;
  readonly #file: string;
  #user: WalWorkerUser | undefined;
  /** The ring of its last store, if that had only one. */
  #ring: WeakRef<SharedArrayBuffer> | undefined;

  static {
    addFileCache(this);
  }

  /** Returns a spare worker, or starts one. It keeps no process alive. */
  static take(file: string, user: WalWorkerUser): WalWorker {
    const worker = [...spares.keys()].findLast((spare) => spare.#file === file) ?? new WalWorker(file);
    worker.#unlist();
    worker.#user = user;
    return worker;
  }

  /** Ends the spare workers, whose event loops hold descriptors. */
  static closeIdle(): void {
    for (const spare of spares.keys()) spare.#end();
  }

  private constructor(file: string) {
    const problem = entryProblem(file, 'the WAL worker cannot start');
    if (problem !== undefined) throw problem;
    const doorbell = allocateDoorbell();
    this.#file = file;
    this.#doorbell = new Doorbell(doorbell);
    this.thread = startPollingWorker(file, { doorbell }, { name: 'millrace-wal', ...workerOptions() });
    this.thread.on('message', (reply: WalReply) => (reply.type === 'idle' ? this.#keep() : this.#user?.receive(reply)));
    this.thread.on('error', (error: Error) => this.#user?.failed(error));
    this.thread.on('exit', (status) => {
      this.#unlist();
      this.#user?.exited(status);
    });
    this.thread.unref();
  }

  serve(store: WalWorkerData): void {
    const ring = store.lanes.length === 1 ? store.lanes[0]?.ring : undefined;
    this.thread.send({ ...store, isSameRing: ring !== undefined && ring === this.#ring?.deref() });
    this.#ring = ring && new WeakRef(ring);
    this.#doorbell.ring();
  }

  /** The caller rings the store's doorbell. */
  send(request: WalRequest): void {
    if (request.type === 'add-lane') this.#ring = undefined;
    this.thread.send(request);
  }

  #keep(): void {
    if (spares.size >= SPARES_MAX || limitedAddressSpace() !== undefined || !hasThreadDescriptors()) {
      this.#end();
      return;
    }
    this.#user?.released();
    this.#user = undefined;
    this.thread.unref();
    const cancel = systemTimers.after(SPARE_TIME, () => this.#end());
    spares.set(this, cancel);
  }

  #end(): void {
    this.#unlist();
    void this.thread.terminate();
  }

  #unlist(): void {
    spares.get(this)?.();
    spares.delete(this);
  }
}
