/**
 * `If-Match` and `If-None-Match` (RFC 9110, section 13). Only the server's own files have entity tags, so elsewhere no
 * tag matches. `*` matches if what the path names exists: the consumer, record, stream or feed, or else the store.
 */
import type { OpenStreamOptions, Stream } from '../../index.ts';
import { feedOf, findNamed, streamOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { badRequest } from './problem.ts';

const ANY = '*';
const EXISTS = 'the target exists';
const MISSING = 'the target does not exist';
const NO_TAGS = 'records and streams have no entity tags; to append at a known offset, use expectedOffset';

/** For a route that neither creates what its path names nor looks it up. A missing stream stays a 404. */
export async function routePasses(exchange: Exchange): Promise<boolean> {
  const { stream, feed } = exchange.parameters;
  if (stream !== undefined && isConditional(exchange)) await streamOf(exchange.context.store, stream);
  if (feed !== undefined && isConditional(exchange)) await feedOf(exchange.context.store, feed);
  return passes(exchange);
}

/**
 * For a target that exists, with the `headers` that a 304 repeats. Throws 412. False when the request has been answered
 * with 304, which only a read can be.
 */
export function passes(exchange: Exchange, headers: Readonly<Record<string, string>> = {}): boolean {
  const { method, headers: given } = exchange.request;
  const matches = (tag: string): boolean => tag === ANY || tag === headers['etag'];
  if (given['if-match'] !== undefined && !tagsIn(given['if-match']).some(matches)) {
    throw failed('If-Match', headers['etag'] === undefined ? NO_TAGS : 'the file has changed');
  }
  if (!tagsIn(given['if-none-match']).some((tag) => matches(tag.replace(/^W\//, '')))) return true;
  if (method !== 'GET' && method !== 'HEAD') throw failed('If-None-Match', EXISTS);
  exchange.noContent(304, headers);
  return false;
}

/** Opens the stream that the path names, or creates it. The store decides the request's conditions in the same step. */
export async function putConditionally(
  exchange: Exchange,
  options?: OpenStreamOptions,
): Promise<{ readonly stream: Stream; readonly isNew: boolean }> {
  const [{ store }, name] = [exchange.context, exchange.parameter('stream')];
  const mustExist = exchange.request.headers['if-match'] !== undefined;
  if (mustExist && (await findNamed(store, name)) !== undefined) passes(exchange);
  else if (mustExist) throw failed('If-Match', MISSING);
  const put = await store.catalogue.put(
    name,
    options,
    mustExist ? 'existing' : mustBeNew(exchange) ? 'new' : undefined,
  );
  if (put === undefined) throw mustExist ? failed('If-Match', MISSING) : failed('If-None-Match', EXISTS);
  // The store keeps a stream of dead letters that somebody has opened, and the catalogue's calls do not count for that.
  await store.findStream(name);
  return put;
}

/**
 * Runs a write that creates a consumer or a feed if need be. Those that must be the first take turns, so that only one
 * is. The servers of a shared store have no common turns, so they refuse that condition.
 */
export async function conditionally<T>(
  exchange: Exchange,
  exists: () => Promise<boolean>,
  write: () => Promise<T>,
): Promise<T> {
  if (!isConditional(exchange)) return write();
  if (mustBeNew(exchange) && (await exchange.context.store.isShared())) {
    throw badRequest(400, 'a shared store takes If-None-Match: * only to create a stream: leave the header out');
  }
  const turns = mustBeNew(exchange) ? exchange.context.creations : undefined;
  if (turns !== undefined) await exchange.patiently(turns.enter(exchange.withdrawal));
  try {
    if (await exists()) passes(exchange);
    else if (exchange.request.headers['if-match'] !== undefined) throw failed('If-Match', MISSING);
    return await write();
  } finally {
    turns?.release();
  }
}

export function isConditional(exchange: Exchange): boolean {
  return exchange.request.headers['if-match'] !== undefined || mustBeNew(exchange);
}

function mustBeNew({ request }: Exchange): boolean {
  return tagsIn(request.headers['if-none-match']).includes(ANY);
}

function tagsIn(field: string | undefined): string[] {
  return field?.match(/(?:"[^"]*"|[^\s,])+/g) ?? [];
}

function failed(field: string, reason: string): Error {
  return badRequest(412, `${field} does not hold, and nothing was changed: ${reason}`);
}
