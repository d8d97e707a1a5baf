/** Streams over HTTP: list, tell, make, configure, delete, trim. */
import { MillraceError } from '../../errors/millrace-error.ts';
import { checkOptionNames } from '../../errors/option-names.ts';
import type { Stream, StreamDescription, StreamOptions } from '../../index.ts';
import { metadataText, namingWayOut, streamPages } from '../../internal.ts';
import { STREAM_NAME_BYTES_MAX } from '../../limits/limits.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { mediaTypeOf, MERGE_PATCH, objectOf } from './body.ts';
import { streamOf } from './context.ts';
import type { Exchange } from './exchange.ts';
import { checkedHistory, tokenOf } from './history.ts';
import { putConditionally, routePasses } from './preconditions.ts';
import { HttpError } from './problem.ts';
import { patched, settingsOf } from './stream-settings.ts';

export const LIST_DEFAULT = 100;
export const LIST_MAX = 1_000;
/** Counts cost a look at each stream. */
const DETAILS_MAX = 100;
const TRIM_NAMES: ReadonlySet<string> = new Set(['before', 'wait']);

/** `prefix`, `after`, `contains`, `search`: which names. `details`: with counts, and what consumers have left. */
export async function listStreams(exchange: Exchange): Promise<void> {
  const details = exchange.queryFlag('details');
  const limit = exchange.queryNumber('limit', LIST_DEFAULT, 1, details ? DETAILS_MAX : LIST_MAX);
  // One more than the page tells whether there is a next one.
  const { rest, matches } = await exchange.patiently(firstMatches(exchange, limit + 1));
  const page = rest.slice(0, limit);
  const streams = details
    ? await Promise.all(page.map(({ name }) => detailsOf(exchange, name)))
    : page.map(({ name, config }: StreamDescription) => ({ name, config }));
  exchange.json({
    // One that was deleted meanwhile is not there any more.
    streams: streams.filter((stream) => stream !== undefined),
    total: await exchange.context.store.streamCount(),
    matches,
    ...(rest.length > limit ? { next: page.at(-1)?.name } : {}),
  });
}

/** No index helps `contains`, which reads names until it has enough, or `search`, which counts all its `matches`. */
async function firstMatches(
  exchange: Exchange,
  limit: number,
): Promise<{ rest: StreamDescription[]; matches?: number }> {
  const { store } = exchange.context;
  const prefix = exchange.query('prefix');
  const after = exchange.query('after') ?? '';
  const contains = exchange.query('contains') ?? '';
  const search = exchange.query('search')?.toLowerCase() ?? '';
  if (contains === '' && search === '') return { rest: await store.streams({ prefix, after, limit }) };
  const rest: StreamDescription[] = [];
  let matches = 0;
  for await (const page of streamPages(store, search === '' ? { prefix, after } : { prefix })) {
    exchange.gone.throwIfAborted();
    const found = page.filter(({ name }) => name.includes(contains) && name.toLowerCase().includes(search));
    matches += found.length;
    if (rest.length < limit) rest.push(...found.filter(({ name }) => name > after));
    if (rest.length >= limit && search === '') break;
  }
  return search === '' ? { rest } : { rest, matches };
}

async function detailsOf({ context: { store } }: Exchange, name: string): Promise<object | undefined> {
  const stream = await store.findStream(name);
  return stream && { ...(await stream.info()), consumers: await store.externalConsumers.listWithStored(stream) };
}

export async function getStream(exchange: Exchange): Promise<void> {
  const stream = await streamOf(exchange.context.store, exchange.parameter('stream'));
  const token = tokenOf(exchange);
  if (token !== undefined) await checkedHistory(exchange, stream, token);
  const compaction = exchange.context.store.catalogue.compactionGiven;
  exchange.json({
    ...(await stream.info()),
    ...(Object.keys(compaction).length > 0 && { compaction }),
    consumers: await exchange.context.store.externalConsumers.listWithStored(stream),
  });
}

/** As `store.stream`, with every setting that can remove records under `ifNew`. */
export async function putStream(exchange: Exchange): Promise<void> {
  const { store } = exchange.context;
  const body = await objectOf(exchange);
  const existing = Object.keys(body).length === 0 ? undefined : await store.findStream(exchange.parameter('stream'));
  const { retention, keyCompaction, deletionDeadline, cleanup, ...others } = settingsOf(body, existing?.config);
  const ifNew = { retention, keyCompaction, deletionDeadline, cleanup } as StreamOptions;
  if (Object.keys(body).length > 0 && store.stats().appends === undefined) {
    throw new MillraceError(
      'ERR_MILLRACE_READ_ONLY',
      "the store is served read-only: send settings to its writer's server",
    );
  }
  const { stream, isNew } = await putConditionally(exchange, { ...others, ifNew });
  answerConfig(exchange, stream, isNew ? 201 : 200);
}

/** As a merge patch, `metadata` changes only the fields that it names. */
export async function patchStream(exchange: Exchange): Promise<void> {
  const { store } = exchange.context;
  const body = await objectOf(exchange);
  const stream = await streamOf(store, exchange.parameter('stream'));
  const options = settingsOf(body);
  const { metadata, ...others } = options;
  if (mediaTypeOf(exchange) === MERGE_PATCH && metadata !== undefined && metadata !== null) {
    // Both are checked before anything changes.
    metadataText(metadata);
    metadataText(patched(stream.config.metadata, metadata));
    await stream.configure(others);
    await store.catalogue.change(stream, (config) => ({ metadata: patched(config.metadata, metadata) }));
  } else await stream.configure(options);
  answerConfig(exchange, stream, 200);
}

function answerConfig(exchange: Exchange, { name, config }: Stream, status: number): void {
  exchange.json({ name, config }, status);
}

export async function deleteStream(exchange: Exchange): Promise<void> {
  const name = exchange.parameter('stream');
  if (!(await exchange.context.store.deleteStream(name))) {
    const shown = JSON.stringify(name.slice(0, STREAM_NAME_BYTES_MAX));
    throw new HttpError(404, 'ERR_MILLRACE_STREAM_NOT_FOUND', `stream ${shown} does not exist`);
  }
  exchange.noContent();
}

/** `{"before": offset}`: removes the records below. Unless `wait` is false, it follows its connection's appends. */
export async function trimStream(exchange: Exchange): Promise<void> {
  const { connections, store } = exchange.context;
  const name = exchange.parameter('stream');
  // Asked at once, before later requests of the connection begin.
  const earlier = connections.of(exchange.request.socket).appends.settled(name);
  const body = objectOf(exchange);
  // A failed precondition goes before a fault of the body.
  if ((await body.catch(() => undefined))?.['wait'] !== false) await namingWayOut(earlier);
  if (!(await routePasses(exchange))) return;
  const { before, wait = true, ...others } = await body;
  checkOptionNames(others, TRIM_NAMES, 'the request body');
  if (typeof before !== 'number' || typeof wait !== 'boolean') {
    const message = 'request body must be {"before": <offset>}, and may have "wait": true or false';
    throw invalid(message);
  }
  const stream = await streamOf(store, name);
  await stream.trim(before, { wait });
  const { firstOffset, nextOffset } = await stream.info();
  exchange.json({ firstOffset, nextOffset });
}
