/** The HTTP routes of the service. Every answer is JSON lines. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { parse } from 'node:querystring';
import { buffer } from 'node:stream/consumers';

const BODY_BYTES_MAX = 1024 * 1024;
/** Without this, a slow disk would let requests fill the memory. */
const PENDING_BYTES_MAX = 64 * BODY_BYTES_MAX;
const ROUTE = /^\/logs(?:\/([^/?]+)(\/tail)?)?(?:\?(.*))?$/;
const JSON_LITERAL = /^(-?(0|[1-9]\d*)(\.\d+)?|true|false|null)$/;

/** `stopping` ends the searches and tails. */
export function logServer(logs, logger, stopping) {
  let pendingBytes = 0;

  async function ingest(request) {
    const bytes = Number(request.headers['content-length']);
    if (Number.isNaN(bytes)) return [411, { error: 'the request must have a Content-Length' }];
    if (bytes > BODY_BYTES_MAX) return [413, { error: 'the body must be at most 1 MiB' }];
    if (pendingBytes > PENDING_BYTES_MAX) return [503, { error: 'the service is busy: send the request again' }];
    pendingBytes += bytes;
    try {
      const { records } = await logs.ingest(await buffer(request));
      return [200, { records }];
    } finally {
      pendingBytes -= bytes;
    }
  }

  async function erase(tenant) {
    await logs.erase(tenant);
    logger.info({ erased: tenant }, 'erased a tenant');
    return [200, { erased: tenant }];
  }

  /** Resolves with a status and an object, or with nothing once it has sent records. */
  async function answer(request, response) {
    const [isKnown, name, tail, query] = ROUTE.exec(request.url) ?? [];
    if (!isKnown) return [404, { error: 'use /logs, /logs/TENANT or /logs/TENANT/tail' }];
    const tenant = name && decodeURIComponent(name);
    if (request.method === 'POST' && !tenant) return ingest(request);
    if (request.method === 'DELETE' && tenant && !tail) return erase(tenant);
    if (request.method !== 'GET') return [405, { error: 'use GET, POST /logs or DELETE /logs/TENANT' }];

    const closed = new AbortController();
    response.on('close', () => closed.abort());
    const signal = AbortSignal.any([closed.signal, stopping]);
    const filter = { ...filterOf(query, tail ? Infinity : 100), signal };
    const records = await (tail ? logs.tail(tenant, filter) : logs.search(tenant, filter));
    if (records === undefined) return [404, { error: 'the tenant has no lines' }];
    // A tail may stay silent for long, so its client is told at once that it has begun.
    if (tail) response.flushHeaders();
    for await (const { value } of records) if (!response.write(`${value}\n`)) await once(response, 'drain', { signal });
    response.end();
  }

  function refusalOf(error) {
    const isBad = error.kind === 'invalid' || error.code === 'ERR_MILLRACE_TOO_MANY_STREAMS';
    if (isBad || error instanceof URIError) return [400, { error: error.message }];
    if (!['ERR_MILLRACE_ABORTED', 'ABORT_ERR'].includes(error.code)) logger.error(error);
    return [503, { error: error.message }];
  }

  return createServer(async (request, response) => {
    response.setHeader('content-type', 'application/x-ndjson');
    const [status, body] = (await answer(request, response).catch(refusalOf)) ?? [];
    if (status === undefined) return;
    // Once records have been sent, only a broken connection can tell the client that some are missing.
    if (response.headersSent) response.destroy();
    else response.writeHead(status).end(`${JSON.stringify(body)}\n`);
  });
}

function filterOf(query, usualLimit) {
  const { since, until, contains, level, limit = usualLimit, ...fields } = parse(query);
  const where = Object.fromEntries(
    Object.entries(fields).map(([path, texts]) => [path, [texts].flat().flatMap(valuesOf)]),
  );
  if (level !== undefined) where.level = { gte: Number(level) };
  return { since, until, contains, where, limit: Number(limit) };
}

/** A query has no types, so `500` matches both the string and the number. A `bigint` keeps a long id exact. */
function valuesOf(text) {
  if (!JSON_LITERAL.test(text)) return [text];
  return [text, /^-?\d+$/.test(text) ? BigInt(text) : JSON.parse(text)];
}
