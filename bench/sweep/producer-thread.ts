/** A thread with a producer. It makes a call for each message on a stream's port, and answers when that is durable. */
import { once } from 'node:events';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import type { ProducerHandle } from '../../src/index.ts';
import { listsOf } from './records.ts';
import { type Job, load } from './session.ts';

export interface ThreadData {
  readonly job: Job;
  readonly handle: ProducerHandle;
  /** By the name of the stream. */
  readonly ports: ReadonlyMap<string, MessagePort>;
}

const { job, handle, ports } = workerData as ThreadData;
const next = listsOf(job, String);
const producer = await (await load(job)).attachProducer(handle);
for (const [name, port] of ports) {
  const stream = await producer.stream(name);
  port.on('message', () => void stream.appendMany(next()).then(() => port.postMessage('durable')));
}
parentPort!.postMessage('ready');
await once(parentPort!, 'message');
await producer.close();
parentPort!.postMessage('closed');
