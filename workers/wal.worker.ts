/** Entry of the WAL worker and of its compressor: binds `runWal` or `runCompressor` to this thread's port. */
import { type MessagePort, parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { systemClock } from '../src/base/clock.ts';
import { collectGarbage } from '../src/base/collect-garbage.ts';
import { NodeFileSystem } from '../src/base/node-file-system.ts';
import { PACKAGE_VERSION } from '../src/base/package-version.ts';
import { systemPlatform, unsyncedPlatform } from '../src/base/platform.ts';
import { loadChecksum } from '../src/codec/checksum.ts';
import { Doorbell } from '../src/ring/doorbell.ts';
import type { Inbox } from '../src/thread/polling-worker.ts';
import type { CompressedLane } from '../src/wal/compressor.ts';
import type { CompressorWorkerData, WalReply, WalRequest, WalWorkerData } from '../src/wal/messages.ts';
import { runWal } from '../src/wal/wal-loop.ts';

/** Only a garbage collection lets go of a store's rings. Elsewhere the worker ends with its store. */
const CAN_COLLECT: boolean = !('Deno' in globalThis);
/** Milliseconds without a store until that collection, which a store with the same ring makes needless. */
const COLLECT_AFTER = 100;

const port = parentPort;
if (port === null) throw new Error('wal.worker runs as a worker thread');

const { inbox, release } = workerData as Inbox;
if (release !== PACKAGE_VERSION) throw new Error(`a worker of millrace ${PACKAGE_VERSION} cannot serve ${release}`);
const messages = {
  receive: (): WalRequest | undefined => receiveMessageOnPort(inbox)?.message as WalRequest | undefined,
  send: (reply: WalReply): void => {
    port.postMessage(reply);
  },
};
const data = workerData as Pick<WalWorkerData, 'doorbell'> | CompressorWorkerData;
if ('role' in data) {
  const { runCompressor } = await import('../src/wal/compressor-loop.ts');
  runCompressor(data, () => receiveMessageOnPort(inbox)?.message as CompressedLane | undefined, systemClock);
} else {
  await loadChecksum();
  const doorbell = new Doorbell(data.doorbell);
  for (let hasServed = false; (await serveStore(doorbell, hasServed)) && CAN_COLLECT; hasServed = true) {
    messages.send({ type: 'idle' });
  }
}
inbox.close();
// Deno's has no such method.
(port as Partial<MessagePort>).close?.();

/** Resolves with whether the store was stopped without a failure. */
function serveStore(doorbell: Doorbell, hasServed: boolean): Promise<boolean> {
  let store = nextStore(doorbell, COLLECT_AFTER);
  if (hasServed && store?.isSameRing !== true) collectGarbage('major');
  while (store === undefined) store = nextStore(doorbell, Infinity);
  const platform = store.lanes[0]?.isTemporary === true ? unsyncedPlatform : systemPlatform;
  return runWal(store, messages, new NodeFileSystem(platform), systemClock);
}

/** The worker loads while the store recovers, and gets its lanes afterwards. */
function nextStore(doorbell: Doorbell, timeout: number): WalWorkerData | undefined {
  const seen = doorbell.read();
  const waiting = receiveMessageOnPort(inbox);
  if (waiting === undefined) doorbell.sleep(seen, timeout);
  return (waiting ?? receiveMessageOnPort(inbox))?.message as WalWorkerData | undefined;
}
