/** The HTTP routes of the service. Every answer is JSON lines. */
import { Buffer } from 'node:buffer';
import { createServer } from 'node:http';
import { parse } from 'node:querystring';

const BODY_BYTES_MAX = 1024 * 1024;
/** `appendLines` has no queue limit, so without this a slow disk would let requests fill the memory. */
const PENDING_BYTES_MAX = 64 * BODY_BYTES_MAX;
const READINGS_MAX = 10_000;
const ROUTE = /^\/devices\/([\w-]+)\/(readings|minutes)(?:\?(.*))?$/;

export function telemetryServer(telemetry) {
  let pendingBytes = 0;

  async function ingest(request, device, { sequence }) {
    const bytes = Number(request.headers['content-length']);
    if (!/^\d+$/.test(sequence)) return [400, { error: 'sequence must be a whole number' }];
    if (Number.isNaN(bytes)) return [411, { error: 'the request must have a Content-Length' }];
    if (bytes > BODY_BYTES_MAX) return [413, { error: 'the body must be at most 1 MiB' }];
    if (pendingBytes > PENDING_BYTES_MAX) return [503, { error: 'the service is busy: send the request again' }];
    pendingBytes += bytes;
    try {
      return [200, await telemetry.ingest(device, Number(sequence), await bodyOf(request))];
    } finally {
      pendingBytes -= bytes;
    }
  }

  async function answer(request) {
    if (request.url === '/lag') return [200, { lag: telemetry.lag() }];
    const [, device, what, query] = ROUTE.exec(request.url) ?? [];
    if (device === undefined) return [404, { error: 'use /devices/ID/readings, /devices/ID/minutes or /lag' }];
    if (request.method === 'POST' && what === 'readings') return ingest(request, device, parse(query));
    if (request.method !== 'GET') return [405, { error: 'the method must be GET, or POST for readings' }];
    const { since, until, ...where } = parse(query);
    const range = rangeOf(since, until);
    if (range === undefined) return [400, { error: 'since and until must be times such as 2027-01-01T00:00Z' }];
    if (what === 'minutes') return [200, await telemetry.minutes(device, range)];
    return [200, await telemetry.readings(device, { ...range, where, limit: READINGS_MAX })];
  }

  return createServer(async (request, response) => {
    const [status, body] = await answer(request).catch((error) => [
      error.kind === 'invalid' ? 400 : 503,
      { error: error.message },
    ]);
    const lines = Array.isArray(body) ? body : [body];
    response.statusCode = status;
    response.setHeader('content-type', 'application/x-ndjson');
    response.end(lines.map((line) => `${typeof line === 'string' ? line : JSON.stringify(line)}\n`).join(''));
  });
}

/** `Date.parse` would guess: it reads `5` as May 2001, and a time without a zone in that of the server. */
function rangeOf(since, until) {
  const timeOf = (text) => (text ? new Date(Temporal.Instant.from(text).epochMilliseconds) : undefined);
  try {
    return { since: timeOf(since), until: timeOf(until) };
  } catch {
    return undefined;
  }
}

function bodyOf(request) {
  return new Promise((resolve, reject) => {
    const chunks = [];
    request.on('data', (chunk) => chunks.push(chunk));
    request.on('end', () => resolve(Buffer.concat(chunks))).on('error', reject);
  });
}
