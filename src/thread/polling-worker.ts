/** Threads that never return to their event loop, and so take their messages with `receiveMessageOnPort`. */
import { MessageChannel, type MessagePort, Worker, type WorkerOptions } from 'node:worker_threads';
import { asThreadRefused } from '../errors/out-of-memory.ts';

/** What such a thread finds in its `workerData`. It has a port of its own, because Deno cannot poll `parentPort`. */
export interface Inbox {
  readonly inbox: MessagePort;
}

export interface PollingWorker extends Worker {
  /** Posts to the inbox. */
  send(message: unknown): void;
}

export function startPollingWorker(file: string, data: object, options: WorkerOptions): PollingWorker {
  const { port1: port, port2: inbox } = new MessageChannel();
  try {
    const worker = new Worker(file, { ...options, workerData: { ...data, inbox }, transferList: [inbox] });
    worker.once('exit', () => port.close());
    return Object.assign(worker, { send: (message: unknown) => port.postMessage(message) });
  } catch (error) {
    port.close();
    throw asThreadRefused(error) ?? error;
  }
}
