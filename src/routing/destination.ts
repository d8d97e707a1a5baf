/**
 * A `Writable` of text whose lines choose their streams, for a logger such as pino. Whatever is written during one call
 * shares the next, and Node's buffer holds it until then. A logger ignores backpressure and may be the last thing that
 * runs, so that buffer is also emptied before a deletion, a flush, the store's close and the process's exit.
 */
import { Writable } from 'node:stream';
import { atExit } from '../base/at-exit.ts';
import { flat } from '../base/write-text.ts';
import { warnAtExit } from '../errors/warnings.ts';
import { MIB } from '../limits/limits.ts';
import { type DestinationOptions, destinationRouting, type Routing } from './options.ts';
import { type OpenStream, RoutedCall, wellFormed } from './routed-call.ts';
import type { LineBuffer, LineRouter } from './router.ts';

/** The backlog at which `write` returns false. */
const BUFFERED_BYTES: number = 4 * MIB;
/** A larger backlog is divided into calls of about this size. */
const CALL_BYTES: number = MIB;
/** Milliseconds that an exiting process waits for each write of the WAL. */
const EXIT_PATIENCE = 5_000;
const NEWLINE = 10;
const UTF8 = /^utf-?8$/i;

type Done = (error?: Error | null) => void;

interface Written {
  readonly chunk: Buffer | string;
  readonly encoding: BufferEncoding;
}

/** What `store.destination` returns. The callback of a write is called when the lines that it ends are durable. */
export interface LineDestination extends Writable {
  /** Calls back when all whole lines that were written are durable. pino's `logger.flush` calls it. */
  flush(done?: (error?: Error | null) => void): void;
}

export async function openDestination(router: LineRouter, options: DestinationOptions): Promise<LineDestination> {
  const routing = destinationRouting(options, router.context.writer().maxRecordBytes);
  const odd = await router.openOdd(routing);
  router.context.check();
  return new Destination(router, routing, odd);
}

class Destination extends Writable implements LineDestination, LineBuffer {
  readonly #router: LineRouter;
  readonly #routing: Routing;
  /** Referring to the odd stream keeps it open, so that it can take lines at the exit. */
  readonly odd: OpenStream | undefined;
  /** Copies of the beginning of a line whose end has not been written. */
  #unfinished: Buffer[] = [];
  #unfinishedBytes = 0;
  /** Whether that line has exceeded the largest record. Its beginning is then stored, and its rest is odd too. */
  #isOversized = false;
  /** How many writes at the front of Node's buffer are appended already. */
  #ahead = 0;
  /** The calls for which no write waits yet. */
  readonly #appends: Promise<unknown>[] = [];
  /** How many calls are neither durable nor refused. */
  #underWay = 0;
  /** Whether the store has refused a call at once, because it is closed or has failed. */
  #wasRefused = false;
  #isExiting = false;
  readonly #cancelExit: () => void;

  constructor(router: LineRouter, routing: Routing, odd: OpenStream | undefined) {
    super({ decodeStrings: false, highWaterMark: BUFFERED_BYTES });
    this.#router = router;
    this.#routing = routing;
    this.odd = odd;
    this.#cancelExit = atExit(() => this.#exit());
    router.buffers.add(this);
  }

  override write(chunk: unknown, encoding?: unknown, done?: unknown): boolean {
    const goesOn = super.write(chunk, encoding as BufferEncoding, done as Done);
    // A later listener of `exit` has logged.
    if (this.#isExiting) this.#exit();
    return goesOn;
  }

  flush(done?: Done): void {
    this.write('', done);
  }

  override _writev(writes: readonly Written[], done: Done): void {
    this.#append(writes.slice(this.#ahead));
    this.#ahead = 0;
    this.#whenDurable(done);
  }

  override _final(done: Done): void {
    this.#endLine();
    this.#whenDurable(done);
  }

  override _destroy(error: Error | null, done: Done): void {
    // Its write was answered, so the beginning of a line must not vanish.
    this.#endLine();
    this.#leave();
    this.#whenDurable((failure) => done(error ?? failure));
  }

  appendBuffered(): void {
    if (this.errored !== null) return;
    const writes = (this as unknown as { readonly writableBuffer: readonly Written[] }).writableBuffer;
    this.#append(writes.slice(this.#ahead));
    this.#ahead = writes.length;
  }

  storeClosing(): void {
    this.appendBuffered();
    this.#endLine();
    this.#leave();
  }

  /** No more lines can be stored. Those under way still need the listener of `exit`. */
  #leave(): void {
    this.#router.buffers.delete(this);
    if (this.#underWay === 0) this.#cancelExit();
  }

  #whenDurable(done: Done): void {
    Promise.all(this.#appends.splice(0)).then(() => done(), done);
  }

  /** Joins strings before it encodes them, because encoding has a fixed cost that exceeds that of a usual line. */
  #append(writes: readonly Written[]): void {
    let parts: Buffer[] = [];
    let text = '';
    let size = 0;
    const encode = (): void => {
      if (text !== '') parts.push(Buffer.from(flat(wellFormed(text) as string)));
      text = '';
    };
    for (const [index, { chunk, encoding }] of writes.entries()) {
      if (typeof chunk === 'string' && (encoding === 'utf8' || UTF8.test(encoding))) text += chunk;
      else {
        encode();
        parts.push(typeof chunk === 'string' ? Buffer.from(flat(chunk), encoding) : chunk);
      }
      size += chunk.length;
      if (size < CALL_BYTES && index < writes.length - 1) continue;
      encode();
      if (size > 0)
        this.#call((call) => this.#take(call, parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)));
      parts = [];
      size = 0;
    }
  }

  /** Adds the lines that end in `bytes` to the call, and keeps the rest. */
  #take(call: RoutedCall, bytes: Buffer): void {
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    let start = 0;
    if (end > 0 && (this.#unfinishedBytes > 0 || this.#isOversized)) {
      start = bytes.indexOf(NEWLINE) + 1;
      this.#takeUnfinished(call, bytes.subarray(0, start - 1));
    }
    if (start < end) this.#router.stage(call, bytes.subarray(start, end));
    if (end === bytes.length) return;
    this.#unfinished.push(Buffer.from(bytes.subarray(end)));
    this.#unfinishedBytes += bytes.length - end;
    if (this.#unfinishedBytes <= this.#routing.lines.maxRecordBytes) return;
    this.#takeUnfinished(call);
    this.#isOversized = true;
  }

  #takeUnfinished(call: RoutedCall, ...last: Buffer[]): void {
    const line = Buffer.concat([...this.#unfinished, ...last]);
    if (this.#isOversized) call.addOdd(line);
    else this.#router.stage(call, line);
    this.#unfinished = [];
    this.#unfinishedBytes = 0;
    this.#isOversized = false;
  }

  #endLine(): void {
    if (this.#unfinishedBytes > 0) this.#call((call) => this.#takeUnfinished(call));
  }

  /** The next write reports a failure. */
  #call(fill: (call: RoutedCall) => void): void {
    const call = new RoutedCall(this.#routing);
    let appended: Promise<unknown>;
    try {
      fill(call);
      appended = this.#router.submit(call);
    } catch (error) {
      this.#wasRefused = true;
      appended = Promise.reject(error);
    }
    const ended = (): void => {
      this.#underWay -= 1;
      if (!this.#router.buffers.has(this)) this.#leave();
    };
    this.#underWay += 1;
    appended.then(ended, ended);
    this.#appends.push(appended);
  }

  /** The WAL worker still runs, so the lines can become durable while this thread blocks. */
  #exit(): void {
    this.#isExiting = true;
    if (this.writableLength + this.#unfinishedBytes + this.#underWay === 0) return;
    this.appendBuffered();
    this.#endLine();
    const lane = this.#router.context.writer();
    const { words } = lane.producer;
    if (lane.sealer.hasWal) {
      const isPlaced = this.#router.placeAtExit(this.#routing) && !lane.hasQueue && !this.#wasRefused;
      lane.close();
      if (lane.failure === undefined) words.blockUntilDurable(EXIT_PATIENCE);
      if (isPlaced && lane.failure === undefined && words.allDurable(lane.producer.blockSequence)) return;
    }
    this.#isExiting = false;
    warnAtExit(
      'MILLRACE_LINES_UNSAVED',
      'the last lines that were logged to millrace may be lost: await store.close() before the process exits',
    );
  }
}
