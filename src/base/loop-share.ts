/**
 * Lets the event loop turn. Reads that memory answers wait for nothing: a loop of them takes no turn of the event loop,
 * and timers, sockets and the acknowledgements of writes would wait until it ends. Since every reader
 * counts its work here, this is also where its dead buffers are seen to.
 */
import { KIB, MIB } from '../limits/limits.ts';
import { setImmediate } from './event-loop.ts';
import { youngBuffers } from './garbage-limit.ts';

/** A turn costs microseconds; reading so many bytes takes a millisecond or more. */
const BYTES_A_TURN: number = MIB;
/** What the beginning of a read and a point read cost, in bytes that are read in the same time. */
export const READ_COST: number = 4 * KIB;

export class LoopShare {
  #bytes = 0;
  #turn: Promise<void> | undefined;

  /**
   * Counts bytes that were read; a promise when it is time to let others have their turn. Nobody waits while the loop
   * turns anyway: a handler that fell behind the others would need a commit of its own for its append.
   */
  pause(bytes: number): Promise<void> | undefined {
    youngBuffers?.spent(bytes);
    this.#bytes += bytes;
    if (this.#bytes < BYTES_A_TURN / 2) return undefined;
    this.#turn ??= new Promise((resolve) => {
      setImmediate(() => {
        this.#bytes = 0;
        this.#turn = undefined;
        resolve();
      });
    });
    return this.#bytes < BYTES_A_TURN ? undefined : this.#turn;
  }
}
