/** One request and its answer, as handlers see them. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { flat, textBytes } from '../../base/write-text.ts';
import { isWorthReleasing, releaseMemory } from '../../base/release-memory.ts';
import { ClientGone } from './connections.ts';
import type { ServerContext } from './context.ts';
import { badRequest } from './problem.ts';

const JSON_MEDIA_TYPE = 'application/json';
const WHOLE = /^\d{1,16}$/;

/** Sent with every answer: what a store holds is nobody's page, script or frame. */
export const SAFE_HEADERS: Readonly<Record<string, string>> = {
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'; sandbox",
};

export class Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly context: ServerContext;
  readonly parameters: Readonly<Record<string, string>>;
  /** Aborted when the client goes. */
  readonly gone: AbortSignal;
  /** Ends the waits of a write: aborted once the client has gone and the store is in an outage. */
  readonly withdrawal: AbortSignal;
  readonly #query: URLSearchParams;

  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    context: ServerContext,
    parameters: Readonly<Record<string, string>>,
    query: URLSearchParams,
  ) {
    this.request = request;
    this.response = response;
    this.context = context;
    this.parameters = parameters;
    const { gone, withdrawal } = context.connections.of(request.socket);
    this.gone = gone;
    this.withdrawal = withdrawal.signal;
    this.#query = query;
  }

  /** Aborted when the client goes, or the server stops. */
  get leaving(): AbortSignal {
    return AbortSignal.any([this.gone, this.context.stopping]);
  }

  parameter(name: string): string {
    return this.parameters[name] ?? '';
  }

  query(name: string): string | undefined {
    return this.#query.get(name) ?? undefined;
  }

  /** Of a parameter that may be repeated. */
  queryAll(name: string): string[] {
    return this.#query.getAll(name);
  }

  /** Throws 400 for anything but a whole number within the bounds. */
  queryNumber(name: string, fallback: number, from: number, to: number): number {
    const text = this.query(name);
    if (text === undefined) return fallback;
    const value = Number(text);
    if (WHOLE.test(text) && value >= from && value <= to) return value;
    throw badRequest(400, `query parameter ${name} must be an integer from ${from} to ${to}, got ${text}`);
  }

  queryFlag(name: string): boolean {
    return this.queryChoice(name, 'false', ['true', 'false']) === 'true';
  }

  queryChoice<T extends string>(name: string, fallback: T, choices: readonly T[]): T {
    const text = this.query(name) ?? fallback;
    const choice = choices.find((candidate) => candidate === text);
    if (choice !== undefined) return choice;
    throw badRequest(400, `query parameter ${name} must be ${choices.join(' or ')}, got ${text}`);
  }

  json(value: object, status = 200, mediaType: string = JSON_MEDIA_TYPE): void {
    this.send(status, mediaType, `${JSON.stringify(value)}\n`);
  }

  send(status: number, mediaType: string, body: string | Buffer, headers: Readonly<Record<string, string>> = {}): void {
    this.response.writeHead(status, {
      ...SAFE_HEADERS,
      'content-type': mediaType,
      'content-length': typeof body === 'string' ? textBytes(body) : body.length,
      ...headers,
    });
    this.response.end(flat(body));
  }

  noContent(status = 204, headers: Readonly<Record<string, string>> = {}): void {
    this.response.writeHead(status, { ...SAFE_HEADERS, ...headers });
    this.response.end();
  }

  /** Begins an answer of unknown length. False where that was all of it: a HEAD asks for no more. */
  begin(mediaType: string, headers: Readonly<Record<string, string>> = {}): boolean {
    this.response.writeHead(200, { ...SAFE_HEADERS, 'content-type': mediaType, ...headers });
    if (this.request.method !== 'HEAD') return true;
    this.response.end();
    return false;
  }

  /**
   * Resolves when the client has taken enough for more; rejects with `ClientGone` when it never will. Bytes are freed
   * once they are sent.
   */
  async write(text: string | Uint8Array): Promise<void> {
    const { response } = this;
    if (text.length === 0) return;
    if (response.destroyed) throw new ClientGone();
    if (response.write(flat(text), releasing(text))) return;
    await new Promise<void>((resolve, reject) => {
      const drained = (): void => {
        response.off('close', closed);
        resolve();
      };
      const closed = (): void => {
        response.off('drain', drained);
        reject(new ClientGone());
      };
      response.once('drain', drained);
      response.once('close', closed);
    });
  }

  /** Runs work that the client has to wait for: its silence meanwhile is no reason to close the connection. */
  async patiently<T>(work: Promise<T>): Promise<T> {
    const { socket } = this.request;
    socket.setTimeout(0);
    try {
      return await work;
    } finally {
      socket.setTimeout(this.context.settings.idleTimeout);
    }
  }
}

/** After a failure, the socket may still refer to the memory. */
function releasing(text: string | Uint8Array): ((error: unknown) => void) | undefined {
  if (typeof text === 'string' || !isWorthReleasing(text)) return undefined;
  return (error) => {
    if (error === undefined || error === null) releaseMemory(text);
  };
}
