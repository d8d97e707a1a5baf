/** Threads that never return to their event loop, and so take their messages with `receiveMessageOnPort`. */
import { MessageChannel, type MessagePort, Worker, type WorkerOptions } from 'node:worker_threads';
import { PACKAGE_VERSION } from '../base/package-version.ts';
import { asThreadRefused } from '../errors/out-of-memory.ts';

/** What such a thread finds in its `workerData`. It has a port of its own, because Deno cannot poll `parentPort`. */
export interface Inbox {
  readonly inbox: MessagePort;
  /** Of the thread that has started it. The files may have been swapped since that one checked them. */
  readonly release: string;
}

export interface PollingWorker extends Worker {
  /** Posts to the inbox. */
  send(message: unknown): void;
}

export function startPollingWorker(file: string, data: object, options: WorkerOptions): PollingWorker {
  const { port1: port, port2: inbox } = new MessageChannel();
  try {
    const workerData = { ...data, inbox, release: PACKAGE_VERSION };
    const worker = new Worker(file, { ...options, workerData, transferList: [inbox] });
    worker.once('exit', () => port.close());
    return Object.assign(worker, { send: (message: unknown) => port.postMessage(message) });
  } catch (error) {
    port.close();
    throw asThreadRefused(error) ?? error;
  }
}
