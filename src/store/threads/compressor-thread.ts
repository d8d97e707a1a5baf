/**
 * The compressor thread as the store sees it. It starts when the WAL worker first needs it. The WAL does not depend on
 * it: where it cannot start, or dies, blocks are written uncompressed.
 */
import { fileURLToPath } from 'node:url';
import { hasDescriptors, LOOP_DESCRIPTORS, shortageError } from '../../base/descriptors.ts';
import { systemTimers } from '../../base/timers.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { Doorbell } from '../../ring/doorbell.ts';
import { HandoverWords } from '../../ring/handover-words.ts';
import { entryProblem, startProblem } from '../../thread/entry-check.ts';
import { type PollingWorker, startPollingWorker } from '../../thread/polling-worker.ts';
import { workerFiles } from '../../thread/worker-files.ts';
import { workerOptions } from '../../thread/worker-options.ts';
import type { CompressionState } from '../../wal/compression-state.ts';
import type { CompressedLane } from '../../wal/compressor.ts';
import type { CompressorWorkerData } from '../../wal/messages.ts';

const CANNOT_START = 'the WAL compressor cannot start';
/** Milliseconds until it is tried again, while an install replaces its files. */
const RETRY_PAUSE = 5_000;

export class CompressorThread {
  readonly #data: CompressorWorkerData;
  readonly #onError: (error: unknown) => void;
  readonly #lanes: CompressedLane[] = [];
  #worker: PollingWorker | undefined;
  #ended = false;
  #cancelRetry: (() => void) | undefined;

  /** `onError`: it has failed, and is started again only if its files were missing. */
  constructor(doorbell: SharedArrayBuffer, state: CompressionState, onError: (error: unknown) => void) {
    this.#data = { role: 'compressor', doorbell, state };
    this.#onError = onError;
  }

  /** Before the lane's first append. */
  add({ ring, geometry }: CompressedLane): void {
    const lane = { ring, geometry };
    this.#lanes.push(lane);
    if (this.#worker !== undefined) this.#send(lane);
    else if (this.#data.state.mode === 'always') this.start();
  }

  start(): void {
    if (this.#ended || this.#worker !== undefined) return;
    try {
      this.#worker = this.#spawn();
    } catch (error) {
      this.#fail(error);
      return;
    }
    for (const lane of this.#lanes) this.#send(lane);
  }

  async stop(): Promise<void> {
    this.#ended = true;
    this.#cancelRetry?.();
    await this.#worker?.terminate();
  }

  #spawn(): PollingWorker {
    if (!hasDescriptors(LOOP_DESCRIPTORS)) throw shortageError(CANNOT_START);
    const options = workerOptions();
    // The WAL worker's file serves both, so that a bundled program has no further file to name.
    const file = fileURLToPath(workerFiles.wal);
    const problem = entryProblem(file, CANNOT_START);
    if (problem !== undefined) throw problem;
    const worker = startPollingWorker(file, this.#data, { name: 'millrace-compressor', ...options });
    worker.on('error', (error) => {
      this.#fail(startProblem(file, CANNOT_START, error) ?? error);
    });
    worker.on('exit', () => {
      this.#worker = undefined;
      for (const { ring } of this.#lanes) new HandoverWords(ring).served = false;
      new Doorbell(this.#data.doorbell).ring();
    });
    worker.unref();
    return worker;
  }

  #send(lane: CompressedLane): void {
    // Blocks wait for the thread's start only where all of them are to be compressed.
    if (this.#data.state.mode === 'always') new HandoverWords(lane.ring).served = true;
    this.#worker?.send(lane);
    new Doorbell(this.#data.state.bell).ring();
    new Doorbell(this.#data.doorbell).ring();
  }

  #fail(error: unknown): void {
    this.#cancelRetry?.();
    if (isMillraceError(error) && error.details['reason'] === 'install')
      this.#cancelRetry = systemTimers.after(RETRY_PAUSE, () => this.start());
    else this.#ended = true;
    this.#onError(error);
  }
}
