/**
 * Tells a reader that comes back whether its position is still one of the feed that it has read. It brings a token:
 * `<store>-<index id>.0`, and then the fingerprint of its last record if it has one.
 */
import { loadChecksum } from '../../codec/checksum.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { Feed, FeedReadFrom } from '../../index.ts';
import { feedLineOf } from '../lines/record-lines.ts';
import { fingerprintOf } from './evidence.ts';
import type { Exchange } from './exchange.ts';
import { HISTORY_HEADER, NO_HISTORY, partsOfToken, replaced } from './history.ts';

/** The part behind the identity is not looked at. It keeps the form of the tokens that clients hold. */
const TOKEN = /^(?<identity>[\da-f]+-\d+)\.[\da-f]+(?:\.(?<last>-?\d{1,16}(?:\.[\da-f]{16})?))?$/;

export interface FeedToken {
  /** Without a fingerprint. */
  readonly plain: string;
  /** What follows `plain` at the reader's start: a dot and the fingerprint that it has brought, or nothing. */
  readonly evidence: string;
}

/**
 * Puts the feed's token into the answer's header. Throws `ERR_MILLRACE_STREAM_NOT_FOUND` if `token` is of another feed,
 * and `ERR_MILLRACE_STREAM_TRUNCATED` if the positions below `from` may have been given to other records since.
 */
export async function checkedFeedToken(
  exchange: Exchange,
  feed: Feed,
  token: string = NO_HISTORY,
  from: FeedReadFrom = 0,
): Promise<FeedToken> {
  const seen = partsOfToken(token, TOKEN);
  await loadChecksum();
  const identity = `${exchange.context.store.id}-${feed.target.streamId}`;
  if (seen !== undefined && seen['identity'] !== identity) throw replaced('feed', feed.name);
  const resumes = seen !== undefined && typeof from === 'number' && from > 0;
  const last = resumes ? seen['last'] : undefined;
  if (resumes && last !== undefined && !(await mayEndWith(exchange, feed, from, last)))
    throw rolledBack(feed.name, from);
  const plain = `${identity}.0`;
  exchange.response.setHeader(HISTORY_HEADER, plain);
  return { plain, evidence: last === undefined ? '' : `.${last}` };
}

/** The evidence for a reader at `to`. It is empty if the record before has been removed, or cannot be read now. */
export async function feedEvidenceBelow(exchange: Exchange, feed: Feed, to: number): Promise<string> {
  try {
    for await (const record of feed.read({ from: to - 1, to, signal: exchange.gone }))
      return `.${fingerprintOf(record.timestamp, feedLineOf(record))}`;
  } catch (error) {
    if (!isMillraceError(error)) throw error;
  }
  return '';
}

/** Whether the record right before `to` is `last`, or has been removed. */
async function mayEndWith(exchange: Exchange, feed: Feed, to: number, last: string): Promise<boolean> {
  // A read-only store may not have seen yet what the writer's has shown.
  if (to > (await feed.info()).nextPosition) return exchange.context.store.stats().appends === undefined;
  for await (const record of feed.read({ from: to - 1, to, signal: exchange.gone })) {
    return last === String(record.timestamp) || last === fingerprintOf(record.timestamp, feedLineOf(record));
  }
  return true;
}

function rolledBack(feed: string, position: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_STREAM_TRUNCATED',
    `feed ${feed} was rolled back since it was read: records below ${position} may have changed, read them again`,
    { details: { feed, position } },
  );
}
