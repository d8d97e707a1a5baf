/**
 * The WAL worker starts while the application already runs. One that lacked descriptors or its code before its files
 * were open has written no record, so another takes its place. Any later failure is final.
 */
import {
  closeIdleFiles,
  isShortage,
  lackedDescriptors,
  SHORTAGE_PATIENCE,
  shortageError,
  withDescriptor,
} from '../../base/descriptors.ts';
import type { Delegate } from '../../base/file-system.ts';
import { Signal } from '../../base/signal.ts';
import type { Timers } from '../../base/timers.ts';
import { isLoadFailure } from '../../errors/load-failure.ts';
import { type MillraceError, serializeError, deserializeError } from '../../errors/millrace-error.ts';
import { allocateDoorbell, Doorbell } from '../../ring/doorbell.ts';
import type { CompressionState } from '../../wal/compression-state.ts';
import type { LaneErasure } from '../../wal/eraser.ts';
import type { LaneAssignment } from '../../wal/writer.ts';
import type { WalObserver, WalRunner } from './wal-runner.ts';

const RESTART_PAUSE = 250;

export class PatientWal implements WalRunner {
  readonly bell: SharedArrayBuffer = allocateDoorbell();
  readonly doorbell: Doorbell = new Doorbell(this.bell);
  readonly #make: (bell: SharedArrayBuffer) => WalRunner;
  readonly #timers: Timers;
  readonly #started = new Signal();
  #runner: WalRunner;
  #starting = false;
  #waiting = false;
  #waited = 0;

  constructor(make: (bell: SharedArrayBuffer) => WalRunner, timers: Timers) {
    this.#make = make;
    this.#timers = timers;
    this.#runner = make(this.bell);
  }

  preload(): void {
    this.#runner.preload?.();
  }

  start(
    directory: string,
    lanes: readonly LaneAssignment[],
    observer: WalObserver,
    compression?: CompressionState,
  ): void {
    const start = (): void => this.#runner.start(directory, lanes, { ...observer, ready, failed }, compression);
    const ready: WalObserver['ready'] = (mode) => {
      this.#endStart();
      observer.ready(mode);
    };
    const failed = (error: MillraceError): void => {
      const isShort = this.#starting && lackedDescriptors(error);
      if ((isShort || (this.#starting && isLoadFailure(error))) && this.#waited < SHORTAGE_PATIENCE) {
        this.#restart(start).catch((cause: unknown) => {
          failed(deserializeError(serializeError(cause, 'ERR_MILLRACE_WORKER_DIED')));
        });
        return;
      }
      this.#endStart();
      observer.failed(
        isShort ? shortageError('the WAL worker cannot start, so the store must be reopened', error) : error,
      );
    };
    start();
    this.#starting = true;
  }

  async addLane(lane: LaneAssignment): Promise<void> {
    await this.#whenStarted();
    try {
      await withDescriptor(() => this.#runner.addLane(lane), this.#timers);
    } catch (error) {
      throw isShortage(error) ? shortageError('the files of a producer cannot be opened', error) : error;
    }
  }

  async erase(lanes: readonly LaneErasure[]): Promise<void> {
    await this.#whenStarted();
    await this.#runner.erase?.(lanes);
  }

  readonly delegate: Delegate = (change, fence) => this.#runner.delegate?.(change, fence);

  keepAlive(waiting: boolean): void {
    this.#waiting = waiting;
    this.#runner.keepAlive(waiting);
  }

  async stop(): Promise<void> {
    await this.#whenStarted();
    await this.#runner.stop();
  }

  async #restart(start: () => void): Promise<void> {
    this.#waited += RESTART_PAUSE;
    await this.#timers.sleep(RESTART_PAUSE);
    closeIdleFiles();
    this.#runner = this.#make(this.bell);
    start();
    this.#runner.keepAlive(this.#waiting);
  }

  #endStart(): void {
    this.#starting = false;
    this.#started.notify();
  }

  /** A request to a worker that is then replaced would be lost. */
  async #whenStarted(): Promise<void> {
    if (!this.#starting) return;
    const release = this.#timers.hold();
    await this.#started.wait();
    release();
  }
}
