/** The bytes that a request brings. */
import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { releaseIfWorthIt } from '../../base/release-memory.ts';
import { youngBuffers } from '../../base/garbage-limit.ts';
import { quote } from '../../errors/quote.ts';
import { KIB, METADATA_DEPTH_MAX } from '../../limits/limits.ts';
import { ByteCollector } from '../lines/byte-collector.ts';
import { type Compression, compressionOf, decompressed } from '../lines/decompress.ts';
import { type Chunks, startOf } from '../lines/input-decoder.ts';
import { JsonProblem, scanJson } from '../../text/json-scanner.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { ClientGone } from './connections.ts';
import type { Exchange } from './exchange.ts';
import { badRequest, type HttpError } from './problem.ts';

/** The largest metadata fits with every character escaped. This bounds the number of values too. */
const JSON_BYTES_MAX: number = 128 * KIB;
const JSON_BODY_DEPTH_MAX: number = METADATA_DEPTH_MAX + 1;
const ENCODINGS: ReadonlyMap<string, Compression> = new Map([
  ['gzip', 'gzip'],
  ['x-gzip', 'gzip'],
  ['zstd', 'zstd'],
]);

/** What the body is said to be, without parameters. */
export function mediaTypeOf({ request }: Exchange): string {
  return (request.headers['content-type'] ?? '').split(';')[0]?.trim().toLowerCase() ?? '';
}

/**
 * The chunks of the body, without its content encoding. Throws 413 beyond `maxBytes`, as sent or as decoded, and
 * `ClientGone` when the client leaves midway. Each chunk is valid until the next one is asked for.
 */
export function chunksOf({ request }: Exchange, maxBytes: number): Chunks {
  const encoding = (request.headers['content-encoding'] ?? 'identity').toLowerCase();
  const compression = ENCODINGS.get(encoding);
  if (encoding !== 'identity' && compression === undefined)
    throw badRequest(415, `unsupported content encoding ${quote(encoding)}: send the body as gzip, zstd or unencoded`);
  const announced = Number(request.headers['content-length'] ?? 0);
  if (announced > maxBytes) throw tooLarge(announced, maxBytes, 'bytes');
  const sent = bounded(sentChunks(request), maxBytes, 'bytes');
  if (compression === undefined) return sent;
  return boundedExpansion(asDeclared(sent, compression), maxBytes);
}

async function* asDeclared(sent: Chunks, compression: Compression): AsyncGenerator<Buffer> {
  const start = await startOf(sent);
  if (compressionOf(start.head) !== compression) {
    await start.close();
    throw badRequest(
      415,
      `the body is not ${compression}, as Content-Encoding says: compress it, or remove the header`,
    );
  }
  yield* decompressed(start.from(0), compression, true);
}

/** Throws 413 when what a body is decompressed to exceeds `maxBytes`. */
export function boundedExpansion(chunks: Chunks, maxBytes: number): Chunks {
  return bounded(chunks, maxBytes, 'bytes when decompressed');
}

/** Gives all that is within the limit first: what is kept of a request must not depend on its chunks. */
async function* bounded(chunks: Chunks, maxBytes: number, unit: string): AsyncGenerator<Buffer> {
  let bytes = 0;
  for await (const chunk of chunks) {
    yield bytes + chunk.length > maxBytes ? chunk.subarray(0, maxBytes - bytes) : chunk;
    bytes += chunk.length;
    youngBuffers?.spent(chunk.length);
    if (bytes > maxBytes) throw tooLarge(bytes, maxBytes, unit);
  }
}

async function* sentChunks(request: IncomingMessage): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      // A tracer that listens may keep the chunk.
      const isOurs = request.listenerCount('data') === 0;
      yield chunk;
      if (isOurs) releaseIfWorthIt(chunk);
    }
  } catch {
    if (!request.complete) throw new ClientGone();
    // The client went after it had sent everything, and the iterator leaves what is buffered behind.
    for (let rest: unknown = request.read(); rest !== null; rest = request.read()) yield rest as Buffer;
  }
}

/** Of a body that is stored all at once: it lies in memory whole, as a line does. */
export function atomicBytesMax({ context }: Exchange): number {
  return Math.min(context.settings.maxBodyBytes, context.settings.maxLineBytes);
}

/** The memory of the body is accounted for until `use` is done with it, and is then freed. `decode` sees it first. */
export async function withBody<T>(
  exchange: Exchange,
  maxBytes: number,
  use: (body: Buffer) => T | Promise<T>,
  decode?: (chunks: Chunks) => Promise<Chunks>,
): Promise<T> {
  const bytes = new ByteCollector();
  const room = exchange.context.bodyMemory.roomFor(exchange);
  try {
    const chunks = chunksOf(exchange, maxBytes);
    for await (const chunk of decode === undefined ? chunks : await decode(chunks)) {
      bytes.push(chunk);
      await exchange.patiently(room.hold(bytes.length));
    }
    return await use(bytes.bytes);
  } finally {
    bytes.release();
    room.release();
  }
}

/** The body as a JSON object. An empty body is `{}`. */
export function objectOf(exchange: Exchange): Promise<Record<string, unknown>> {
  return withBody(exchange, JSON_BYTES_MAX, (bytes) => parsedObject(exchange, bytes));
}

function parsedObject(exchange: Exchange, bytes: Buffer): Record<string, unknown> {
  if (bytes.length === 0) return {};
  checkIsJson(exchange);
  let problem = '';
  try {
    if (isUtf8(bytes) && scanJson(bytes, undefined, { maxDepth: JSON_BODY_DEPTH_MAX })) {
      return JSON.parse(bytes.toString()) as Record<string, unknown>;
    }
  } catch (error) {
    if (!(error instanceof JsonProblem)) throw error;
    problem = `: ${error.message}`;
  }
  throw invalid(`request body must be a JSON object in UTF-8${problem}`);
}

export const MERGE_PATCH = 'application/merge-patch+json';

/** A page of another origin can send other types without being asked whether it may. */
export function checkIsJson(exchange: Exchange): void {
  const type = mediaTypeOf(exchange);
  if (type === MERGE_PATCH && exchange.request.method === 'PATCH') return;
  if (type !== 'application/json') throw badRequest(415, 'content type must be application/json');
}

function tooLarge(bytes: number, maxBytes: number, unit: string): HttpError {
  return badRequest(413, `request body must be at most ${maxBytes} ${unit}, got at least ${bytes}`);
}
