/** Reads exact numbers of bytes from a socket, and pauses it while nobody asks for them. */
import type { Readable } from 'node:stream';
import { isWorthReleasing, releaseMemory } from '../../../base/release-memory.ts';
import { Signal } from '../../../base/signal.ts';
import { KIB } from '../../../limits/limits.ts';

/** Reading ahead a little also shows when a client leaves during a long poll. */
const AHEAD_BYTES: number = 64 * KIB;

export class SocketInput {
  readonly #socket: Readable;
  readonly #chunks: Buffer[] = [];
  /** Memory that is freed as soon as its chunk is read: as garbage, it would double what requests take. */
  readonly #owned = new WeakSet<ArrayBufferLike>();
  readonly #changed = new Signal();
  #bytes = 0;
  #ended = false;

  constructor(socket: Readable) {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => {
      if (this.#ended) return;
      this.#chunks.push(chunk);
      if (isWorthReleasing(chunk)) this.#owned.add(chunk.buffer);
      this.#bytes += chunk.length;
      if (this.#bytes > AHEAD_BYTES) socket.pause();
      this.#changed.notify();
    });
    for (const event of ['end', 'close']) socket.on(event, () => this.#end());
  }

  /** Bytes that have arrived and were not read yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /** `undefined` if the input ends first. */
  async read(count: number): Promise<Buffer | undefined> {
    const bytes = Buffer.allocUnsafe(count);
    for (let filled = 0; filled < count;) {
      const [chunk] = this.#chunks;
      if (chunk === undefined) {
        if (this.#ended) return undefined;
        this.#socket.resume();
        await this.#changed.wait();
        continue;
      }
      const copied = chunk.copy(bytes, filled);
      filled += copied;
      this.#bytes -= copied;
      if (copied === chunk.length) this.#drop();
      else this.#chunks[0] = chunk.subarray(copied);
    }
    return bytes;
  }

  /** Drops all input from now on. Closing a socket with unread bytes resets it, and the last responses are lost. */
  discard(): void {
    this.#chunks.length = 0;
    this.#bytes = 0;
    this.#end();
    this.#socket.resume();
  }

  #drop(): void {
    const chunk = this.#chunks.shift() as Buffer;
    if (this.#owned.has(chunk.buffer)) releaseMemory(chunk);
  }

  #end(): void {
    this.#ended = true;
    this.#changed.notify();
  }
}
