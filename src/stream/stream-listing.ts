/** Listing streams by name: the options of `store.streams`, and a walk that holds one page at a time. */
import { setImmediate } from '../base/event-loop.ts';
import { inSlices, visit } from '../base/slices.ts';
import type { StreamCoordinator, StreamFilter } from '../coordinator/coordinator.ts';
import { invalid, optional, shown } from '../errors/argument-checks.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { isHiddenName } from '../record/feed-definition.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import { CONSUMER_NAME_PREFIX, isConsumerName } from '../record/consumer-state.ts';

/** Which streams `store.streams` lists. Names compare as JavaScript strings do, by UTF-16 code units. */
export interface ListStreamsOptions {
  /** Only names that start with this text. Default all. */
  readonly prefix?: string | undefined;
  /** Only names that sort after this text, such as the last name of the previous page. No stream need have it. */
  readonly after?: string | undefined;
  /** Maximum number of streams. Default unlimited. */
  readonly limit?: number | undefined;
}

const NAMES: ReadonlySet<string> = new Set(['prefix', 'after', 'limit']);
const PAGE_STREAMS = 1_000;

/** The options that are set, each read once. Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming the option. */
export function streamFilterOf(options: ListStreamsOptions): { prefix?: string; after?: string; limit?: number } {
  checkOptionNames(options, NAMES, 'store.streams');
  const prefix = optionalText('prefix', options.prefix);
  const after = optionalText('after', options.after);
  const limit = optional('limit', options.limit, 0, Number.MAX_SAFE_INTEGER);
  return {
    ...(prefix === '' ? {} : { prefix }),
    ...(after === '' ? {} : { after }),
    ...(limit === undefined ? {} : { limit }),
  };
}

function optionalText(name: string, value: unknown = ''): string {
  if (typeof value !== 'string') throw invalid(`option ${name} must be a string, not ${shown(value)}`);
  return value;
}

/** The streams that pass the filter, without those that the store keeps for itself. */
export async function userStreams(coordinator: StreamCoordinator, filter: StreamFilter): Promise<StreamDescription[]> {
  const found = await coordinator.streams(filter);
  const streams: StreamDescription[] = [];
  await inSlices(visit(found, 0.1, (stream) => isHiddenName(stream.name) || streams.push(stream)));
  if (streams.length === found.length || found.length !== filter.limit) return streams;
  const last = found.at(-1)?.name ?? '';
  // The names of consumers' streams are ASCII, so this passes all of them at once.
  const after = isConsumerName(last) ? `${CONSUMER_NAME_PREFIX}~` : last;
  const rest = { ...filter, after, limit: found.length - streams.length };
  return streams.concat(await userStreams(coordinator, rest));
}

/** What `store.streams(options)` lists, in pages that are not empty. The event loop turns between two pages. */
export async function* streamPages(
  store: { streams(options: ListStreamsOptions): Promise<StreamDescription[]> },
  { prefix, after, limit: left = Infinity }: ListStreamsOptions,
): AsyncGenerator<StreamDescription[]> {
  for (;;) {
    const page = await store.streams({ prefix, after, limit: Math.min(left, PAGE_STREAMS) });
    left -= page.length;
    after = page.at(-1)?.name;
    if (page.length > 0) yield page;
    if (page.length < PAGE_STREAMS || left === 0) return;
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
}
