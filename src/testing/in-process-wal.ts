/** The WAL worker's logic in the thread of the application: a write whenever something is closed, a turn later. */
import type { Clock } from '../base/clock.ts';
import type { FileSystem } from '../base/file-system.ts';
import { Signal } from '../base/signal.ts';
import { MillraceError, deserializeError } from '../errors/millrace-error.ts';
import { allocateDoorbell } from '../ring/doorbell.ts';
import type { WalObserver, WalRunner } from '../store/threads/wal-runner.ts';
import type { WaitDurable } from '../append/durability.ts';
import type { CompressionState } from '../wal/compression-state.ts';
import { Compressor } from '../wal/compressor.ts';
import type { LaneErasure } from '../wal/eraser.ts';
import type { WalReply } from '../wal/messages.ts';
import { WalService } from '../wal/wal-loop.ts';
import type { LaneAssignment } from '../wal/writer.ts';

/** When the next write happens, seen from the moment at which there is something to write. */
export type Schedule = (work: () => void) => void;

export class InProcessWal implements WalRunner {
  readonly doorbell: { ring(): void } = {
    ring: () => {
      this.#rung();
    },
  };
  readonly bell: SharedArrayBuffer = allocateDoorbell();
  readonly #fileSystem: FileSystem;
  readonly #clock: Clock;
  readonly #schedule: Schedule;
  readonly #stepped = new Signal();
  readonly #compressor: Compressor;
  #service: WalService | undefined;
  #scheduled = false;
  /** Until its lanes are added, the service would take them for fully flushed. */
  #started = false;
  #onErased: ((error: MillraceError | undefined) => void) | undefined;
  #failure: MillraceError | undefined;

  constructor(fileSystem: FileSystem, clock: Clock, schedule: Schedule) {
    this.#fileSystem = fileSystem;
    this.#clock = clock;
    this.#schedule = schedule;
    this.#compressor = new Compressor();
  }

  readonly waitDurable: WaitDurable = (words, seen) =>
    words.failed || words.durableBlocks(seen) > seen ? undefined : this.#stepped.wait();

  start(directory: string, lanes: readonly LaneAssignment[], observer: WalObserver, state?: CompressionState): void {
    const send = (reply: WalReply): void => {
      this.#receive(reply, observer);
    };
    const link = state && { state, start: (): void => undefined, wake: (): void => this.#rung() };
    const service = new WalService(this.#fileSystem, directory, send, this.#clock, link);
    if (state !== undefined) for (const lane of lanes) this.#compressor.add(lane);
    this.#service = service;
    // As from another thread: whoever starts it goes on first.
    this.#schedule(() => {
      for (const lane of lanes) service.add(lane);
      this.#started = true;
      this.#rung();
    });
  }

  addLane(): Promise<void> {
    const message = 'producer threads are not supported in a store that runs without threads';
    return Promise.reject(new MillraceError('ERR_MILLRACE_UNSUPPORTED', message));
  }

  async erase(lanes: readonly LaneErasure[]): Promise<void> {
    while (!this.#started) await this.#stepped.wait();
    if (this.#failure !== undefined) throw this.#failure;
    this.#service?.erase(lanes);
    this.#rung();
    const error = await new Promise<MillraceError | undefined>((resolve) => {
      this.#onErased = resolve;
    });
    if (error !== undefined) throw error;
  }

  keepAlive(): void {
    // A write that is scheduled keeps the process alive.
  }

  stop(): Promise<void> {
    return new Promise((resolve) => {
      this.#schedule(() => {
        this.#service?.stop();
        this.#stepped.notify();
        resolve();
      });
    });
  }

  #rung(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#schedule(() => {
      this.#scheduled = false;
      while (this.#compressor.step());
      if (this.#service?.step() === true) this.#rung();
      this.#stepped.notify();
    });
  }

  #receive(reply: WalReply, observer: WalObserver): void {
    if (reply.type === 'ready') observer.ready(reply.mode);
    if (reply.type === 'erased') this.#onErased?.(reply.error && deserializeError(reply.error));
    if (reply.type !== 'failed') return;
    this.#failure = deserializeError(reply.error);
    this.#onErased?.(this.#failure);
    observer.failed(this.#failure);
  }
}
