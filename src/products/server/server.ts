/** The HTTP server of a store. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { systemClock } from '../../base/clock.ts';
import { clearTimeout, setTimeout } from '../../base/event-loop.ts';
import { Semaphore } from '../../base/semaphore.ts';
import { systemTimers } from '../../base/timers.ts';
import { flat } from '../../base/write-text.ts';
import { lineMemory } from '../../codec/line-memory.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { rightSpelling } from '../../errors/option-names.ts';
import { nearestName } from '../../errors/spelling.ts';
import type { Store } from '../../index.ts';
import { KIB } from '../../limits/limits.ts';
import { Access } from './access.ts';
import { BodyMemory } from './body-memory.ts';
import { ClientGone, Connections } from './connections.ts';
import type { ServerContext } from './context.ts';
import { Exchange, SAFE_HEADERS } from './exchange.ts';
import { FeedReadings } from './feed-readings.ts';
import { Layout } from './layout.ts';
import { listen, listeningAddress } from './listen.ts';
import { type ServeOptions, serverSettings } from './options.ts';
import { routePasses } from './preconditions.ts';
import { badRequest, PROBLEM_MEDIA_TYPE, problemOf } from './problem.ts';
import { PublisherOrder } from './publisher-order.ts';
import { RequestMetrics } from './request-metrics.ts';
import { decoded, type Route, type Router, routerOf } from './router.ts';
import { ROUTES } from './routes.ts';
import { Sampler } from './sampler.ts';

/** How often Node looks for connections whose headers are overdue. */
const CHECK_INTERVAL = 1_000;
/** What a client may still send after it was refused, in milliseconds: its answer would be lost by a reset. */
const LINGER = 2_000;
/** What one read of a socket gives. */
const CHUNK_BYTES: number = 64 * KIB;
const HEADER_BYTES_MAX: number = 16 * 1024;
/** The searches that run at once. Each may hold a sixth of the memory budget, so the others wait. */
const SEARCHES_MAX = 3;

const findRoute: Router = routerOf(ROUTES);

/** A server that listens. */
export class StoreServer implements AsyncDisposable {
  /** Where it can be reached, such as `http://127.0.0.1:6455`, without a slash at its end. */
  readonly url: string;
  readonly #server: Server;
  readonly #context: ServerContext;
  readonly #stopping: AbortController;
  #closing: Promise<void> | undefined;

  /** @internal */
  constructor(server: Server, context: ServerContext, stopping: AbortController, url: string) {
    this.url = url;
    this.#server = server;
    this.#context = context;
    this.#stopping = stopping;
  }

  /**
   * Takes no more requests, ends those that follow streams, and lets the others finish; what is left after
   * `shutdownGrace` is cut off. The store stays open.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** As `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#stopping.abort();
    this.#context.sampler.stop();
    this.#server.closeIdleConnections();
    // Those that are active become idle later. Node adds a second, in which a next request is still answered.
    this.#server.keepAliveTimeout = 1;
    const { shutdownGrace } = this.#context.settings;
    const isInTime = await finishesWithin(closed, shutdownGrace, systemTimers, { keepAlive: true });
    if (!isInTime) this.#server.closeAllConnections();
    await closed;
    this.#context.connections.stop();
  }
}

/**
 * Serves a store over HTTP: appends, reads, followers, metrics, and a dashboard at `/`. The store stays the caller's.
 * `ERR_MILLRACE_INVALID_ARGUMENT`: an option is wrong, or others than this machine could connect without a token.
 * `ERR_MILLRACE_UNAVAILABLE`: the address or the port cannot be had.
 */
export async function serve(store: Store, options: ServeOptions = {}): Promise<StoreServer> {
  // No `instanceof`: in a bundle the store may be of another copy of its class.
  if (typeof (store as Partial<Store> | null | undefined)?.stats !== 'function')
    throw invalid('the first argument of serve must be an open store');
  const settings = serverSettings(options);
  const { address, loopback } = await listeningAddress(settings);
  const stopping = new AbortController();
  const monotonic = (): number => systemClock.monotonic();
  const context = {
    store,
    settings,
    metrics: new RequestMetrics(),
    sampler: new Sampler(store, monotonic),
    layout: new Layout(store, monotonic),
    connections: new Connections(store),
    bodyMemory: new BodyMemory(settings.maxLineBytes),
    publisherOrder: new PublisherOrder(),
    feedReadings: new FeedReadings(),
    creations: new Semaphore(1),
    searches: new Semaphore(SEARCHES_MAX),
    lineMemory: lineMemory(1, CHUNK_BYTES),
    stopping: stopping.signal,
  };
  const server = makeServer(context, new Access({ ...settings, loopback }));
  const bound = await listen(server, settings.port, address).catch((error: unknown) => {
    context.connections.stop();
    throw error;
  });
  context.sampler.start();
  return new StoreServer(server, context, stopping, `http://${bound}`);
}

function makeServer(context: ServerContext, access: Access): Server {
  const { settings, connections } = context;
  const server = createServer({
    connectionsCheckingInterval: CHECK_INTERVAL,
    headersTimeout: settings.headerTimeout,
    keepAliveTimeout: settings.idleTimeout,
    maxHeaderSize: HEADER_BYTES_MAX,
    // A body may take its time as long as bytes keep coming: the idle timeout judges that.
    requestTimeout: 0,
  });
  server.maxConnections = settings.maxConnections;
  server.setTimeout(settings.idleTimeout);
  server.on('connection', (socket: Socket) => connections.add(socket));
  server.on('request', (request, response) => void handle(context, access, request, response));
  server.on('clientError', answerGarbage);
  return server;
}

/** What is no HTTP, has headers that are too long, or took too long to send them. */
function answerGarbage(error: NodeJS.ErrnoException, socket: Socket): void {
  if (!socket.writable || socket.bytesWritten > 0) {
    socket.destroy();
    return;
  }
  const status =
    { HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large', ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout' }[
      error.code ?? ''
    ] ?? '400 Bad Request';
  socket.end(`HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`);
}

/** Takes one request: whether it may ask, what it asks, and how it went. Never rejects. */
async function handle(
  context: ServerContext,
  access: Access,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { metrics, stopping } = context;
  const startedAt = systemClock.monotonic();
  let operation = 'none';
  metrics.active += 1;
  // A connection that is kept would keep the server from stopping.
  if (stopping.aborted) response.setHeader('connection', 'close');
  try {
    const [path, query] = split(request.url ?? '');
    checkSingleHost(request);
    access.checkHost(request.headers);
    const { route, parameters } = findRoute(request.method, path);
    operation = route.operation;
    if (route.isOpen !== true) {
      access.checkOrigin(request.headers);
      access.checkToken(request.headers);
    }
    const given = parametersOf(query);
    checkQuery(given, route.query);
    checkHeaders(request, route.headers);
    const exchange = new Exchange(request, response, context, parameters, given);
    if (route.method === 'GET') await carryOut(exchange, route);
    else await context.connections.writing(request.socket, () => writeInOrder(exchange, route));
  } catch (error) {
    if (!isMillraceError(error) && !(error instanceof ClientGone)) context.settings.onError(error);
    answerFailure(request, response, error);
  } finally {
    metrics.active -= 1;
    metrics.count(operation, response.statusCode, systemClock.monotonic() - startedAt);
    discardRest(request);
  }
}

function answerFailure(request: IncomingMessage, response: ServerResponse, error: unknown): void {
  const isGone = error instanceof ClientGone || (isMillraceError(error) && request.socket.destroyed);
  // Half an answer must not look like a whole one.
  if (isGone || response.headersSent) {
    response.destroy();
    return;
  }
  const { problem, headers } = problemOf(error);
  response.writeHead(problem.status, { ...SAFE_HEADERS, ...headers, 'content-type': PROBLEM_MEDIA_TYPE });
  response.end(flat(`${JSON.stringify(problem)}\n`));
}

/** Notes the appends of a connection, for the trims that follow them. */
function writeInOrder(exchange: Exchange, route: Route): Promise<void> {
  const { appends } = exchange.context.connections.of(exchange.request.socket);
  const name = exchange.parameter('stream');
  const written = carryOut(exchange, route);
  if (route.operation === 'appendRecords') appends.addAppend(name, written);
  if (route.operation === 'commitBatch') appends.addBatch(exchange.request, written);
  return written;
}

async function carryOut(exchange: Exchange, route: Route): Promise<void> {
  if (route.method !== 'GET' && route.checksBacklog !== true) exchange.context.connections.checkBacklog();
  if (route.checksPreconditions === true || (await routePasses(exchange))) await route.handle(exchange);
}

/** Lets a client that was answered before it had sent everything read the answer. */
function discardRest(request: IncomingMessage): void {
  if (request.complete || request.destroyed) return;
  request.resume();
  const timer = setTimeout(() => request.socket.destroy(), LINGER);
  timer.unref();
  request.once('close', () => clearTimeout(timer));
}

/** Whom a request with two is for depends on who reads it: a proxy in front may have gone by the other one. */
function checkSingleHost({ headersDistinct }: IncomingMessage): void {
  if ((headersDistinct.host?.length ?? 0) > 1) throw badRequest(400, 'request must have only one Host header');
}

/** `URLSearchParams` alone would make U+FFFD of bytes that are not UTF-8, and so one key of several. */
function parametersOf(query: string): URLSearchParams {
  for (const escapes of query.match(/(?:%[\da-f]{2})+/gi) ?? []) decoded(escapes);
  return new URLSearchParams(query);
}

/** A misspelt parameter must not be passed over in silence, nor one of two. Each `where` and `contains` counts. */
function checkQuery(given: URLSearchParams, known: readonly string[]): void {
  for (const name of given.keys()) {
    const mayRepeat = name === 'where' || name === 'contains';
    if (!mayRepeat && given.getAll(name).length > 1) throw badRequest(400, `duplicate query parameter ${name}`);
    if (known.includes(name)) continue;
    const hint = known.length === 0 ? 'this route accepts none' : rightSpelling(name, new Set(known));
    throw badRequest(400, `unknown query parameter ${JSON.stringify(name)}: ${hint}`);
  }
}

function checkHeaders({ headers }: IncomingMessage, known: readonly string[]): void {
  const name = Object.keys(headers).find((key) => key.startsWith('millrace-') && !known.includes(key));
  if (name === undefined) return;
  const nearest = nearestName(name, known);
  const taken = known.length === 0 ? 'no Millrace- header' : `only ${known.join(' and ')}`;
  const fix =
    nearest === undefined ? 'give options such as key and expectedOffset as query parameters' : `write ${nearest}`;
  throw badRequest(400, `header ${name} is not taken by this route, which takes ${taken}: ${fix}`);
}

function split(url: string): [string, string] {
  const mark = url.indexOf('?');
  return mark < 0 ? [url, ''] : [url.slice(0, mark), url.slice(mark + 1)];
}
