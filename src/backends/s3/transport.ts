/**
 * Carries the SDK's requests and reports their progress to their watch. The SDK's own handler writes a body in one
 * call, so nobody can tell a slow upload from a stalled one, and its timeouts are fixed when it is made.
 */
import type { ClientRequest, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { onAbort } from '../../base/abort-listeners.ts';
import { flat } from '../../base/write-text.ts';
import { KIB } from '../../limits/limits.ts';
import type { ProxyRules } from './proxy-rules.ts';
import { Routes } from './routes.ts';
import { Watch } from './watch.ts';

/** Each input of a compaction job is a connection for as long as it is read. */
export const SOCKETS_MAX = 256;
/** Smaller slices show progress sooner; each costs a system call, and under TLS a copy. */
const SLICE_BYTES: number = 256 * KIB;

/** What is read of the SDK's `HttpRequest`. */
interface SignedRequest {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly method: string;
  readonly path: string;
  readonly query?: Readonly<Record<string, string | readonly string[] | null>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | null;
}

interface Handled {
  readonly response: { statusCode: number; reason: string; headers: Record<string, string>; body: IncomingMessage };
}

/** The SDK's `RequestHandler`. Providers that call STS send through it too, without a watch. */
export class Transport {
  readonly #routes: Routes;
  readonly #timeout: number;
  #isDestroyed = false;
  #proxy: string | undefined;

  /** `timeout` is the silence, in milliseconds, that ends a request without a watch. */
  constructor(timeout: number, proxies: ProxyRules) {
    this.#routes = new Routes(proxies, { keepAlive: true, maxSockets: SOCKETS_MAX }, timeout);
    this.#timeout = timeout;
  }

  /** The proxy that the last request to the bucket took, without its credentials. Only the SDK knows AWS's host. */
  get proxy(): string | undefined {
    return this.#proxy && new URL(this.#proxy).origin;
  }

  handle(request: SignedRequest, options: { readonly abortSignal?: object | undefined } = {}): Promise<Handled> {
    const { method, headers } = request;
    const body = typeof request.body === 'string' ? Buffer.from(flat(request.body)) : (request.body ?? Buffer.alloc(0));
    const watch = Watch.of(options.abortSignal);
    if (watch !== undefined) {
      watch.isSigned = true;
      this.#proxy = this.#routes.proxyOf(request);
    }
    return new Promise((resolve, reject) => {
      // A provider retries by itself, and its new connection would keep the process alive.
      if (this.#isDestroyed) throw new Error('the object store was closed');
      watch?.signal.throwIfAborted();
      const timeout = watch === undefined ? this.#timeout : undefined;
      const outgoing = this.#routes.request(request, { method, path: targetOf(request), headers, timeout });
      // Node reports the end of a request that waits for a connection only once it has got one.
      const stop = (): void => {
        outgoing.destroy();
        reject(new Error('the request was given up'));
      };
      outgoing.on('error', reject);
      if (watch === undefined) outgoing.once('timeout', stop);
      else {
        outgoing.once('close', onAbort(watch.signal, stop));
        outgoing.once('socket', (socket) => report(outgoing, socket, body.length, watch));
      }
      outgoing.once('response', (incoming) => {
        watch?.progressed();
        // An early answer ends the upload: its memory is about to be reused, and half a body spoils the connection.
        incoming.once('end', () => outgoing.writableEnded || outgoing.destroy());
        const { statusCode = 0, statusMessage: reason = '' } = incoming;
        // Node joins repeated headers, except cookies, which the SDK does not read.
        const received = incoming.headers as Record<string, string>;
        resolve({ response: { statusCode, reason, headers: received, body: incoming } });
      });
      writeSlices(outgoing, body, watch);
    });
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.#routes.destroy();
  }
}

function report(outgoing: ClientRequest, socket: Socket, bodyBytes: number, watch: Watch): void {
  if (socket.connecting) {
    watch.connecting();
    socket.once('connect', () => watch.connected(bodyBytes));
  } else watch.connected(bodyBytes);
  const received = (piece: Buffer): void => watch.moved(piece.length);
  socket.prependListener('data', received);
  outgoing.once('close', () => socket.off('data', received));
}

/** Each slice follows when the system has taken the last. */
function writeSlices(outgoing: ClientRequest, rest: Uint8Array, watch: Watch | undefined): void {
  if (rest.length <= SLICE_BYTES) {
    outgoing.end(rest, () => watch?.progressed());
    return;
  }
  outgoing.write(rest.subarray(0, SLICE_BYTES), (error) => {
    if (error || outgoing.destroyed) return;
    watch?.moved(SLICE_BYTES);
    writeSlices(outgoing, rest.subarray(SLICE_BYTES), watch);
  });
}

function targetOf({ path, query = {} }: SignedRequest): string {
  const pairs = Object.keys(query)
    .sort()
    .flatMap((name) => [query[name]].flat().map((value) => [name, ...(typeof value === 'string' ? [value] : [])]));
  return pairs.length === 0 ? path : `${path}?${pairs.map((pair) => pair.map(escaped).join('=')).join('&')}`;
}

/** As signatures want it: RFC 3986 reserves five characters more than JavaScript does. */
function escaped(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}
