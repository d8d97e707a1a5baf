/**
 * Requests to a store's server, one at a time. Not `fetch`: it refuses some ports, normalises paths, and does not say
 * whether a failed request was sent. Redirects are never followed, so the token goes to the given server only.
 */
import { Agent, type ClientRequest, type IncomingMessage, request as httpRequest } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import { systemClock } from '../../base/clock.ts';
import { noteProgress } from '../../base/stall-watch.ts';
import { flat } from '../../base/write-text.ts';
import { awaitOutcome } from '../command/awaited-outcomes.ts';
import { usageError } from '../command/usage.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { MIB } from '../../limits/limits.ts';
import { HISTORY_HEADER, NO_HISTORY } from '../server/history.ts';
import { answerFailure, ConnectionLost, connectionFailure, notMillrace, type Stage } from './failures.ts';

/** The value of `Millrace-History`; `undefined` before an answer, and after one without that header. */
export interface HistoryToken {
  token: string | undefined;
}

export interface Call {
  readonly method?: 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Percent-encoded, from `/v1` on. */
  readonly path: string;
  /** A list repeats its parameter. */
  readonly query?: Readonly<Record<string, string | number | readonly string[] | undefined>>;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Bytes, or an object to send as JSON. */
  readonly body?: Buffer | object;
  /** Of the body. Default: lines for bytes, otherwise JSON. */
  readonly mediaType?: string;
  readonly signal?: AbortSignal | undefined;
  /** In place of the client's limit. */
  readonly silenceMax?: number;
  /** Sent with the request, and replaced from a successful answer. */
  readonly history?: HistoryToken;
  /** Shown the headers of a successful answer. */
  readonly answered?: (headers: IncomingMessage['headersDistinct']) => void;
}

/** Milliseconds without a byte after which a request fails: twice the default interval of a follower's heartbeats. */
const SILENCE_MAX = 30_000;
/** A change may wait for a full ring or a slow object store, and giving up leaves its outcome unknown. */
const CHANGE_SILENCE_FACTOR = 10;
/** A connection that was idle for longer is replaced: a request that met its closing could not be sent again. */
const REUSE_IDLE_MAX = 500;
/** A listing of 100 streams holds all their consumers. */
const ANSWER_LENGTH_MAX: number = 256 * MIB;
const TOKEN = /^[\x21-\x7e]*$/;

export class Client {
  /** Without a slash at its end. */
  readonly url: string;
  readonly #base: URL;
  readonly #agent: Agent;
  readonly #authorization: Readonly<Record<string, string>>;
  readonly #silenceMax: number;
  #reuseIdleMax = REUSE_IDLE_MAX;
  #idleSince = 0;

  /** Errors repeat neither `url` nor `token`: a wrong URL may hold a password. */
  constructor(url: string, token: string, silenceMax: number = SILENCE_MAX) {
    if (!URL.canParse(url)) throw usageError('the URL must be valid, such as http://127.0.0.1:6455');
    const base = new URL(url);
    if (base.username + base.password + base.search + base.hash !== '') {
      throw usageError('the URL must not contain credentials, a query or a fragment: set the token in MILLRACE_TOKEN');
    }
    if (!TOKEN.test(token))
      throw usageError('MILLRACE_TOKEN must consist of printable ASCII characters, without spaces');
    this.url = base.origin + base.pathname.replace(/\/+$/, '');
    this.#base = base;
    this.#agent = new (base.protocol === 'https:' ? TlsAgent : Agent)({ keepAlive: true });
    this.#authorization = token === '' ? {} : { authorization: `Bearer ${token}` };
    this.#silenceMax = silenceMax;
  }

  /** The answer as an object. `field` is one that it must have, which tells it from that of another service. */
  async json<T extends object>(call: Call, field: keyof T & string): Promise<T> {
    const answer = await this.#objectOf(await this.#send(call), call);
    if (field in answer) return answer as T;
    throw notMillrace(this.url, `expected a JSON object with "${field}"`);
  }

  /** For a call whose answer has no body. */
  async noContent(call: Call): Promise<void> {
    const response = (await this.#send(call)).resume();
    if (response.statusCode !== 204) throw notMillrace(this.url, 'expected the status 204');
    await this.#drain(response);
  }

  /** Takes any answer but one of overload or failure, and leaves the connection open. */
  async ping(call: Call): Promise<void> {
    const response = await this.#respond(call);
    call.answered?.(response.headersDistinct);
    await this.#drain(response);
    const { statusCode = 0 } = response;
    if (statusCode === 429 || statusCode >= 500) throw answerFailure(this.url, response, {});
    noteProgress();
  }

  /** The lines of the answer as they arrive. Throws behind the last whole one if the answer breaks off. */
  async *lines(call: Call, mediaType: string): AsyncGenerator<string[]> {
    const response = await this.#send(call);
    if (response.headers['content-type']?.startsWith(mediaType) !== true) {
      throw notMillrace(this.url, `expected ${mediaType}`);
    }
    let pending = '';
    for await (const text of this.#textOf(response, call)) {
      const lines = text.split('\n');
      lines[0] = pending + (lines[0] ?? '');
      pending = lines.pop() ?? '';
      if (lines.length > 0) yield lines;
    }
    if (pending !== '') throw new ConnectionLost(this.url);
  }

  /** For a caller that knows how long the server keeps an idle connection. */
  reuseFor(milliseconds: number): void {
    this.#reuseIdleMax = milliseconds;
    // Node's own rule keeps no connection to a server that announces a timeout of one second.
    Object.assign(this.#agent, { keepSocketAlive: (socket: Socket) => socket.setTimeout(0).unref() });
  }

  close(): void {
    this.#agent.destroy();
  }

  /** Resolves with a successful answer, before its body. */
  async #send(call: Call): Promise<IncomingMessage> {
    const responding = this.#respond(call);
    const response = await (call.method === undefined ? responding : awaitOutcome(responding));
    const { statusCode = 0 } = response;
    if (statusCode >= 300) throw answerFailure(this.url, response, await this.#objectOf(response, call));
    noteProgress();
    call.answered?.(response.headersDistinct);
    const token = response.headers[HISTORY_HEADER]?.toString();
    // The evidence behind a token's first two parts has passed the server's check, and still holds.
    const evidence = call.history?.token?.split('.').slice(2) ?? [];
    if (call.history) call.history.token = token && [token, ...evidence].join('.');
    return response;
  }

  #respond(call: Call): Promise<IncomingMessage> {
    if (systemClock.monotonic() - this.#idleSince > this.#reuseIdleMax) this.#agent.destroy();
    const request = this.#start(call);
    let stage: Stage = 'connecting';
    request.once('socket', (socket) => {
      if (request.reusedSocket) stage = 'sent';
      else if (this.#base.protocol === 'http:') socket.once('connect', () => (stage = 'sent'));
      else socket.once('connect', () => (stage = 'handshake')).once('secureConnect', () => (stage = 'sent'));
    });
    return new Promise<IncomingMessage>((resolve, reject) => {
      request.once('response', resolve).on('error', reject);
    }).catch((error: unknown) => {
      throwIfAborted(call.signal);
      throw connectionFailure(this.url, error as Error, stage);
    });
  }

  #start({ method, path, query = {}, headers, body, mediaType, signal, silenceMax, history }: Call): ClientRequest {
    const search = new URLSearchParams();
    for (const [name, values = []] of Object.entries(query))
      for (const value of [values].flat()) search.append(name, String(value));
    const areBytes = Buffer.isBuffer(body);
    const type = body && { 'content-type': mediaType ?? (areBytes ? 'application/x-ndjson' : 'application/json') };
    const timeout = silenceMax ?? this.#silenceMax * (method === undefined ? 1 : CHANGE_SILENCE_FACTOR);
    const request = httpRequest(this.#base, {
      method,
      path: `${this.url.slice(this.#base.origin.length)}${path}${search.size > 0 ? '?' : ''}${search.toString()}`,
      headers: {
        ...this.#authorization,
        ...type,
        ...headers,
        ...(history && { [HISTORY_HEADER]: history.token ?? NO_HISTORY }),
      },
      agent: this.#agent,
      timeout,
      signal,
    });
    request.once('timeout', () => {
      request.destroy(Object.assign(new Error(`no answer for ${timeout / 1_000} s`), { code: 'ETIMEDOUT' }));
    });
    return request.end(flat(areBytes ? body : body && JSON.stringify(body)));
  }

  /** A connection is free for the next request only after the end of the answer, whose body does not matter here. */
  async #drain(response: IncomingMessage): Promise<void> {
    await finished(response.resume()).catch(() => undefined);
    this.#idleSince = systemClock.monotonic();
  }

  /** Empty if the body is no JSON object. */
  async #objectOf(response: IncomingMessage, call: Call): Promise<object> {
    let text = '';
    if (!/^application\/(problem\+)?json/.test(response.headers['content-type'] ?? '')) response.destroy();
    else {
      for await (const piece of this.#textOf(response, call)) {
        text += piece;
        if (text.length > ANSWER_LENGTH_MAX) throw notMillrace(this.url, 'its answer is too long');
      }
    }
    return objectIn(text);
  }

  async *#textOf(response: IncomingMessage, { signal }: Call): AsyncGenerator<string> {
    try {
      yield* response.setEncoding('utf8') as AsyncIterable<string>;
    } catch {
      throwIfAborted(signal);
      throw new ConnectionLost(this.url);
    }
    this.#idleSince = systemClock.monotonic();
  }
}

/** Empty if the text is no JSON object. */
export function objectIn(text: string): object {
  try {
    return Object(JSON.parse(text)) as object;
  } catch {
    return {};
  }
}
