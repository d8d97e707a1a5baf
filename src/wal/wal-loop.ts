/**
 * The life of the WAL worker: write what is closed, else sleep until the doorbell rings. It blocks on purpose: a commit
 * through the thread pool of libuv costs 70-120 us more than a blocking call.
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

/** How long the worker sleeps at most before it looks for messages. */
const SLEEP_MAX = 1_000;

export interface WalPort {
  /** The next waiting message; `undefined` when there is none. */
  receive(): WalRequest | undefined;
  send(reply: WalReply): void;
}

/** Serves lanes step by step, and tells what becomes of them. The first failure ends it. */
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

  /** It was stopped, or has failed. */
  get ended(): boolean {
    return this.#ended;
  }

  /** `optional`: without descriptors the lane is refused, and the service goes on. */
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
   * Writes what is closed, once, or else grows a file, and takes a step of an erasure. Returns whether there may be
   * more to do.
   */
  step(): boolean {
    let wrote = false;
    this.#attempt(() => {
      wrote = this.#writer.step() > 0 || this.#writer.growAhead();
      if (this.#erasure !== undefined) this.#stepErasure(this.#erasure);
    });
    return wrote || (this.#erasure !== undefined && !this.#ended);
  }

  /** Returns the milliseconds until the next call is due. */
  closeParked(): number {
    return this.#writer.closeParked();
  }

  /** Fails if the lock or a slot file is gone. Called when idle too, as the main thread may be too busy to poll. */
  check(fence: Fence): void {
    this.#attempt(() => fence.checkLease());
  }

  /** Writes all that is closed, and ends. */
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
 * Runs until it is told to stop, or something fails. Without a `clock` it sleeps as soon as nothing is left, and tells
 * nobody how long commits take.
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
    // The compressor may have the lane.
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

/** Never throws: whoever asked decides what a failure stops. */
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
