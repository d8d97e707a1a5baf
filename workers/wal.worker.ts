/** Entry of the WAL worker and of its compressor: binds `runWal` or `runCompressor` to this thread's port. */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { systemClock } from '../src/base/clock.ts';
import { NodeFileSystem } from '../src/base/node-file-system.ts';
import type { CompressedLane } from '../src/wal/compressor.ts';
import type { CompressorWorkerData, WalReply, WalRequest, WalWorkerData } from '../src/wal/messages.ts';
import { runWal } from '../src/wal/wal-loop.ts';

const port = parentPort;
if (port === null) throw new Error('wal.worker runs as a worker thread');

const messages = {
  receive: (): WalRequest | undefined => receiveMessageOnPort(port)?.message as WalRequest | undefined,
  send: (reply: WalReply): void => {
    port.postMessage(reply);
  },
};
const data = workerData as WalWorkerData | CompressorWorkerData;
if ('role' in data) {
  const { runCompressor } = await import('../src/wal/compressor-loop.ts');
  runCompressor(data, () => receiveMessageOnPort(port)?.message as CompressedLane | undefined, systemClock);
} else await runWal(data, messages, new NodeFileSystem(), systemClock);
port.close();
