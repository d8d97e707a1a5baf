/**
 * The loop of the WAL worker, which writes closed blocks and answers requests, or else sleeps until the doorbell rings.
 * It makes blocking calls on purpose: a commit through libuv's thread pool takes 70 to 120 µs longer.
 *
 * With few appends in flight, the worker *spins*: it polls the doorbell briefly before it sleeps, which costs about as
 * much CPU time as the wake-up that it saves. Without spinning, the append rate with one or eight appends in flight is
 * up to a tenth lower, and the CPU time 3% lower. The application's thread does not poll for acknowledgements. That
 * would raise the rate by about a seventh, but also raise an append's CPU time by half, and the p99 latency with one
 * append in flight by a third.
 */
import { assert } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import { isShortage, shortageError } from '../base/descriptors.ts';
import { Fence } from '../base/fence.ts';
import { fencedFileSystem } from '../base/fenced-file-system.ts';
import { changeFileSync } from '../base/file-changes.ts';
import type { FileSystem } from '../base/file-system.ts';
import { NodeFileHandle, NodeFileSystem } from '../base/node-file-system.ts';
import { systemPlatform } from '../base/platform.ts';
import { writeWholeSync } from '../base/whole-file.ts';
import { loadChecksum } from '../codec/checksum.ts';
import { isMillraceError, serializeError } from '../errors/millrace-error.ts';
import { Doorbell } from '../ring/doorbell.ts';
import type { LaneErasure } from './eraser.ts';
import type { CompressorLink } from './handover.ts';
import type { ChangeReply, ChangeRequest, WalReply, WalRequest, WalWorkerData } from './messages.ts';
import { type LaneAssignment, WalWriter } from './writer.ts';

/** The worker sleeps for at most this many milliseconds before it looks for messages and checks the store's lock. */
const SLEEP_MAX = 1_000;

export interface WalPort {
  /** The next waiting message; `undefined` when there is none. */
  receive(): WalRequest | undefined;
  send(reply: WalReply): void;
}

/** Drives a `WalWriter` step by step, and reports the outcomes through `send`. The first failure ends the service. */
export class WalService {
  readonly #writer: WalWriter;
  readonly #send: (reply: WalReply) => void;
  #erasure: Iterator<void, void> | undefined;
  #ended = false;

  constructor(
    fileSystem: FileSystem,
    directory: string,
    send: (reply: WalReply) => void,
    clock?: Clock,
    compressor?: CompressorLink,
  ) {
    this.#writer = new WalWriter({ fileSystem, directory, clock, compressor });
    this.#send = send;
  }

  /** Whether the service was stopped or has failed. */
  get ended(): boolean {
    return this.#ended;
  }

  /**
   * Starts to serve a lane. If file descriptors run out, an `optional` lane is refused, and any other ends the service.
   */
  add(lane: LaneAssignment, optional = false): void {
    this.#attempt(() => {
      try {
        this.#send({ type: 'ready', mode: this.#writer.addLane(lane).mode });
      } catch (error) {
        if (!optional || !isShortage(error)) throw error;
        this.#send({ type: 'refused', error: serializeError(error, 'ERR_MILLRACE_UNAVAILABLE') });
      }
    });
  }

  /** Begins an erasure, which `step` carries out. */
  erase(lanes: readonly LaneErasure[]): void {
    assert(this.#erasure === undefined, 'one erasure runs at a time');
    this.#erasure = this.#writer.erase(lanes);
  }

  /**
   * Makes a commit for each lane that has blocks ready, or else grows a file that needs it. Then it takes one step of
   * the erasure, if one is running. Returns whether there may be more to do.
   */
  step(): boolean {
    let wrote = false;
    this.#attempt(() => {
      wrote = this.#writer.step() > 0 || this.#writer.growAhead();
      if (this.#erasure !== undefined) this.#stepErasure(this.#erasure);
    });
    return wrote || (this.#erasure !== undefined && !this.#ended);
  }

  /**
   * Closes blocks that appending threads have left parked for too long. Returns the milliseconds until the next call.
   */
  closeParked(): number {
    return this.#writer.closeParked();
  }

  /**
   * Ends the service if the store's lock or a slot file is gone. The worker checks that even when it is idle, because
   * the application's thread may be too busy to check.
   */
  check(fence: Fence): void {
    this.#attempt(() => fence.checkLease());
  }

  /** Writes all closed blocks, closes the files and ends the service. */
  stop(): void {
    this.#attempt(() => {
      this.#writer.drain();
      this.#writer.close();
      this.#ended = true;
      this.#send({ type: 'stopped' });
    });
  }

  #stepErasure(erasure: Iterator<void, void>): void {
    let reply: WalReply = { type: 'erased' };
    try {
      if (erasure.next().done !== true) return;
    } catch (cause) {
      if (!isShortage(cause)) throw cause;
      const error = shortageError('the WAL cannot be erased', cause);
      reply = { type: 'erased', error: serializeError(error, 'ERR_MILLRACE_UNAVAILABLE') };
    }
    this.#erasure = undefined;
    this.#send(reply);
  }

  #attempt(work: () => void): void {
    if (this.#ended) return;
    try {
      work();
    } catch (error) {
      this.#ended = true;
      this.#send({ type: 'failed', error: serializeError(error, 'ERR_MILLRACE_WORKER_DIED') });
      this.#writer.fail();
    }
  }
}

/**
 * Runs the worker until it is told to stop or fails, and returns true if it stopped cleanly. Without a `clock`, it does
 * not spin before it sleeps, and does not time its commits.
 */
export async function runWal(
  data: WalWorkerData,
  port: WalPort,
  fileSystem: FileSystem = new NodeFileSystem(),
  clock?: Clock,
): Promise<boolean> {
  await loadChecksum();
  let isStopped = false;
  const send = (reply: WalReply): void => {
    isStopped = reply.type === 'stopped';
    port.send(reply);
  };
  const lock = data.lanes[0]?.fence;
  const fence = lock && new Fence(lock);
  const doorbell = new Doorbell(data.doorbell, clock);
  const { compression: state } = data;
  const compressor = state && {
    state,
    start: (): void => send({ type: 'backlog' }),
    wake: (): void => {
      new Doorbell(state.bell).ring();
      doorbell.ring();
    },
  };
  const files = fence ? fencedFileSystem(fileSystem, fence) : fileSystem;
  const service = new WalService(files, data.directory, send, clock, compressor);
  for (const lane of data.lanes) service.add(lane);
  if (data.lanes.length === 0) send({ type: 'ready', mode: 'buffered' });
  while (!service.ended) {
    const seen = doorbell.read();
    if (fence !== undefined) service.check(fence);
    const wrote = service.step();
    const wait = service.closeParked();
    // The worker has just closed a block itself. Ring the doorbell, because the compressor sleeps on it too, and may
    // have to compress the block before it can be written.
    if (wait === 0) doorbell.ring();
    const request = service.ended ? undefined : port.receive();
    if (request === undefined) {
      if (wrote || service.ended) continue;
      if (wait === Infinity) doorbell.sleep(seen, SLEEP_MAX);
      else doorbell.rest(seen, wait);
    } else if (request.type === 'add-lane') service.add(request.lane, true);
    else if (request.type === 'erase') service.erase(request.lanes);
    else if (request.type === 'change') send(makeChange(fileSystem, request));
    else service.stop();
  }
  return isStopped;
}

/**
 * Changes a file of the store outside the WAL, so that the application's thread need not block. It returns any error in
 * the reply, because the requester decides whether that failure stops the store.
 */
function makeChange(fileSystem: FileSystem, { change, fence: expected }: ChangeRequest): ChangeReply {
  const fence = new Fence(expected);
  try {
    if (change.type === 'commit') {
      const file = new NodeFileHandle(change.path, change.descriptor, { access: 'write' }, systemPlatform);
      fence.check();
      writeWholeSync(file, change.bytes, change.position);
      file.syncSync();
      fence.check();
    } else changeFileSync(fencedFileSystem(fileSystem, fence), change);
    return { type: 'changed' };
  } catch (error) {
    if (isMillraceError(error)) return { type: 'changed', error: serializeError(error, error.code) };
    const { message, code, errno, syscall, path } = error as Required<NodeJS.ErrnoException>;
    return { type: 'changed', systemError: { message, code, errno, syscall, path } };
  }
}
