/** One client's connection: reads its requests as memory allows, runs them, and responds in their order. */
import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { releaseIfWorthIt } from '../../../base/release-memory.ts';
import type { Semaphore } from '../../../base/semaphore.ts';
import { Signal } from '../../../base/signal.ts';
import { Turns } from '../../../base/turns.ts';
import { MillraceError } from '../../../errors/millrace-error.ts';
import { KIB, MIB } from '../../../limits/limits.ts';
import type { Call, Peer } from '../api.ts';
import type { Broker } from '../broker.ts';
import type { Binding } from '../options.ts';
import { ProtocolViolation } from '../wire/reader.ts';
import { type ConnectionParts, readRequest, type Request, writeResponse } from './messages.ts';
import { Login } from './sasl.ts';
import { SocketInput } from './socket-input.ts';

/** One request of this size needs no shared memory, so heartbeats and fetches go on while producers wait. */
const SMALL_REQUEST_BYTES: number = 64 * KIB;
const PIPELINE_BYTES: number = 16 * MIB;
const PIPELINE_REQUESTS = 1_024;
export const LOGIN_TIMEOUT = 10_000;
/** For the rest of a request that has begun. It holds memory that others may wait for. */
const BODY_TIMEOUT = 60_000;
/** How long a client may take to read its last responses and close its side. */
const LINGER = 1_000;
/** Requests with more take turns, because their answers need many times their own size. */
const LONG_REQUEST_ELEMENTS = 25_000;
const TLS_HANDSHAKE = 0x1603;

/** The bytes in the request's body are views of `frame`. */
type Received = Request & { readonly frame: Buffer };

export class Connection {
  /** Resolves when the socket is closed and no request runs. */
  readonly finished: Promise<void>;
  readonly #socket: Socket;
  readonly #input: SocketInput;
  readonly #parts: ConnectionParts;
  readonly #memory: Semaphore;
  readonly #chargeMax: number;
  readonly #peer: Peer;
  readonly #ending = new AbortController();
  /** Not aborted when the client leaves: what it has sent with `acks=0` is still stored. */
  readonly #stopping = new AbortController();
  readonly #responses = new Turns();
  readonly #progress = new Signal();
  /** Requests that were started, until their responses are written. */
  readonly #pipeline = { key: -1, requests: 0, bytes: 0 };
  #isWaitingForMemory = false;

  /** `chargeMax`: the most that one request takes of `memory`. */
  constructor(socket: Socket, { advertised }: Binding, broker: Broker, memory: Semaphore, chargeMax: number) {
    const { token, idleTimeout } = broker.context.settings;
    this.#socket = socket;
    this.#input = new SocketInput(socket);
    this.#parts = { ...broker, login: new Login(token) };
    this.#memory = memory;
    this.#chargeMax = chargeMax;
    this.#peer = {
      host: unmapped(socket.remoteAddress),
      advertised: { host: unmapped(socket.localAddress), port: socket.localPort ?? 0, ...advertised },
      ending: this.#ending.signal,
    };
    setMaxListeners(0, this.#ending.signal);
    for (const event of ['end', 'error', 'close']) socket.on(event, () => this.#ending.abort());
    socket.setTimeout(idleTimeout).on('timeout', () => {
      const isBusy = socket.writableLength === 0 && (this.#pipeline.requests > 0 || this.#isWaitingForMemory);
      if (isBusy) socket.setTimeout(idleTimeout);
      else this.destroy();
    });
    this.finished = this.#run();
  }

  /** Starts no more requests, and closes after the responses to the others. */
  stop(): void {
    this.#stopping.abort();
    this.#ending.abort();
    this.#input.discard();
  }

  destroy(): void {
    this.#socket.destroy();
    this.stop();
  }

  async #run(): Promise<void> {
    const { login, context } = this.#parts;
    const closed = new Promise((resolve) => this.#socket.once('close', resolve));
    const cancelLogin = context.timers.after(LOGIN_TIMEOUT, () => {
      if (login.step !== 'done') this.#cutOff(`it did not authenticate within ${LOGIN_TIMEOUT} ms`);
    });
    try {
      while (await this.#next()) if (login.failure !== undefined) throw new ProtocolViolation(login.failure);
    } catch (error) {
      this.#report(error);
    }
    this.stop();
    // A client that has given up must not count against `maxConnections` for the rest of an outage.
    const cancelWait = context.timers.after(BODY_TIMEOUT, () => this.#socket.readableEnded && this.destroy());
    await this.#responses.settled();
    cancelWait();
    cancelLogin();
    this.#socket.end();
    const cancelLinger = context.timers.after(LINGER, () => this.destroy());
    await closed;
    cancelLinger();
  }

  /** Reads and starts one request. Resolves with false at the end of the input. */
  async #next(): Promise<boolean> {
    const prefix = await this.#input.read(4);
    if (prefix === undefined) return false;
    const size = this.#checkedSize(prefix.readUInt32BE());
    const pipeline = this.#pipeline;
    while (pipeline.requests >= PIPELINE_REQUESTS || pipeline.bytes >= PIPELINE_BYTES) await this.#progress.wait();
    const charged = size + pipeline.bytes > SMALL_REQUEST_BYTES ? Math.min(size, this.#chargeMax) : 0;
    if (charged > 0 && !(await this.#reserve(charged))) return false;
    let request: Received | undefined;
    try {
      request = await this.#receive(size);
    } finally {
      if (request === undefined) this.#memory.release(charged);
    }
    if (request !== undefined) await this.#start(request, size, charged);
    return true;
  }

  #checkedSize(size: number): number {
    const { login, context } = this.#parts;
    const most = login.step === 'done' ? context.settings.maxRequestBytes : SMALL_REQUEST_BYTES;
    if (size <= most) return size;
    if (size >>> 16 === TLS_HANDSHAKE) throw new ProtocolViolation('it uses TLS, and the listener does not');
    throw new ProtocolViolation(`a request of ${size} bytes exceeds the limit of ${most}, or is not a Kafka request`);
  }

  async #reserve(bytes: number): Promise<boolean> {
    this.#isWaitingForMemory = true;
    const { signal } = this.#stopping;
    const isReserved = !signal.aborted && (await this.#memory.acquire(bytes, signal));
    this.#isWaitingForMemory = false;
    return isReserved;
  }

  /** The request, once it may start; `undefined` if there is none to run. */
  async #receive(size: number): Promise<Received | undefined> {
    const { login, context } = this.#parts;
    const late = (): void => this.#cutOff(`a request of ${size} bytes did not arrive within ${BODY_TIMEOUT} ms`);
    const cancel = size > this.#input.bytes ? context.timers.after(BODY_TIMEOUT, late) : undefined;
    const frame = await this.#input.read(size).finally(cancel);
    if (frame === undefined) return undefined;
    if (login.step === 'bare') {
      login.authenticate(frame);
      if (login.failure === undefined) this.#socket.write(Buffer.alloc(4));
      return undefined;
    }
    const request = readRequest(frame, login.step === 'done');
    if (request.api.key !== this.#pipeline.key) await this.#responses.settled();
    return this.#stopping.signal.aborted ? undefined : Object.assign(request, { frame });
  }

  /** Resolves when the next request may start. */
  #start(request: Received, size: number, charged: number): Promise<void> {
    const pipeline = this.#pipeline;
    pipeline.key = request.api.key;
    pipeline.requests += 1;
    pipeline.bytes += size;
    const { version, clientId, frame } = request;
    return new Promise((admitNext) => {
      const actions: (() => void)[] = [];
      const call: Call = {
        version,
        clientId,
        peer: this.#peer,
        admitNext,
        releaseRequest: () => releaseIfWorthIt(frame),
        whenSent: (action) => actions.push(action),
      };
      const response = this.#handle(request, call, charged);
      void this.#responses.take(async () => {
        const chunks = await response;
        // No later response may take the place of one that is missing.
        if (chunks === undefined) this.#socket.end();
        else await this.#write(chunks);
        for (const action of actions) action();
        pipeline.requests -= 1;
        pipeline.bytes -= size;
        this.#progress.notify();
        admitNext();
      });
    });
  }

  /** What to send; `undefined` if the handler failed. */
  async #handle(request: Request, call: Call, charged: number): Promise<Uint8Array[] | undefined> {
    try {
      const { api, body, elements = 0 } = request;
      const handle = (): unknown => api.handle(body, call, this.#parts);
      // A fetch waits for records, so it must not hold a turn.
      const isLong = elements > LONG_REQUEST_ELEMENTS && api.name !== 'Fetch';
      const response: unknown = await (isLong ? this.#parts.longRequests.take(async () => handle()) : handle());
      return response === undefined ? [] : writeResponse(request, response);
    } catch (error) {
      if (!this.#stopping.signal.aborted) this.#report(error);
      this.stop();
      return undefined;
    } finally {
      this.#memory.release(charged);
    }
  }

  async #write(chunks: readonly Uint8Array[]): Promise<void> {
    const socket = this.#socket;
    if (chunks.length === 0 || !socket.writable) return;
    await new Promise((written) => {
      socket.cork();
      for (const [index, chunk] of chunks.entries())
        socket.write(chunk, index < chunks.length - 1 ? undefined : written);
      socket.uncork();
    });
  }

  #cutOff(reason: string): void {
    this.#report(new ProtocolViolation(reason));
    this.destroy();
  }

  #report(error: unknown): void {
    const { login, context } = this.#parts;
    const code = login.step === 'done' ? 'ERR_MILLRACE_BAD_REQUEST' : 'ERR_MILLRACE_UNAUTHORIZED';
    context.settings.onError(
      error instanceof ProtocolViolation ? refusal(code, this.#peer.host, error.message) : error,
    );
  }
}

/** The protocol cannot tell a client why its connection is closed, so the operator is told. */
export function refusal(code: MillraceError['code'], host: string | undefined, reason: string): MillraceError {
  return new MillraceError(code, `closed a Kafka connection${host ? ` from ${host}` : ''}: ${reason}`);
}

/** A listener on `::` sees IPv4 addresses in IPv6 form. */
function unmapped(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
