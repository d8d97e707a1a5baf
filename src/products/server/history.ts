/**
 * Tells a reader that comes back whether the records before its offset are still those that it has read. It brings a
 * token: `<store>-<stream id>.<epoch>`, and then its `Evidence` if it has any.
 */
import { loadChecksum } from '../../codec/checksum.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { Store, Stream } from '../../index.ts';
import { rangeOf, type ReadStart } from '../../internal.ts';
import { describes, type Evidence, evidenceBelow, firstRecord, GONE, isCeiling } from './evidence.ts';
import type { Exchange } from './exchange.ts';
import { badRequest } from './problem.ts';

export const HISTORY_HEADER = 'millrace-history';
/** In place of a token, from a reader that wants one. */
export const NO_HISTORY = 'new';

/** A client may hold a token across an upgrade, and earlier ones have a further part behind the epoch. */
const VERSION = /(?<identity>[\da-f]+-\d+)\.(?<epoch>\d{1,16})(?:-[\da-f]+)?/;
const EVIDENCE = /\.(?<last>gone|-?\d{1,16}(?:\.[\da-f]{16})?)(?:_(?<ceiling>-?\d{1,16}))?/;
const TOKEN = new RegExp(`^${VERSION.source}(?:${EVIDENCE.source})?$`);

/** A stream as it was when a request looked. */
export class StreamHistory {
  /** From the reader's token. */
  readonly seen: Evidence | undefined;
  readonly #stream: Stream;
  readonly #identity: string;
  readonly #epoch: number;
  readonly #signal: AbortSignal;

  constructor(stream: Stream, identity: string, epoch: number, seen: Evidence | undefined, signal: AbortSignal) {
    this.#signal = signal;
    this.seen = seen;
    this.#stream = stream;
    this.#identity = identity;
    this.#epoch = epoch;
  }

  get token(): string {
    return this.tokenAt(0);
  }

  /** Behind a record of this epoch: a reader may have gone on past truncations that cut nothing which it had read. */
  tokenAt(epoch: number): string {
    return `${this.#identity}.${Math.max(this.#epoch, epoch)}`;
  }

  /** `undefined` where there is none, or it cannot be read now: a follower must start all the same. */
  async evidenceBelow(offset: number): Promise<Evidence | undefined> {
    if (offset === 0) return undefined;
    try {
      return await evidenceBelow(this.#stream, offset, this.#signal);
    } catch (error) {
      if (isMillraceError(error)) return undefined;
      throw error;
    }
  }

  /** A reading notices truncations from its start on, so none may lie between the look and that. */
  checkStart({ epoch }: ReadStart): void {
    if (epoch <= this.#epoch) return;
    throw new MillraceError('ERR_MILLRACE_ABORTED', 'the stream was truncated as the read began: ask again');
  }
}

/** The token in the request's header, if the client takes part. */
export function tokenOf({ request }: Exchange): string | undefined {
  return request.headers[HISTORY_HEADER]?.toString();
}

/**
 * Puts the stream's token into the answer's header. Throws `ERR_MILLRACE_STREAM_NOT_FOUND` if `token` is of another
 * stream, and `ERR_MILLRACE_STREAM_TRUNCATED` if the records below `offset` may have changed since.
 */
export async function checkedHistory(
  exchange: Exchange,
  stream: Stream,
  token: string,
  offset: number = 0,
): Promise<StreamHistory> {
  const seen = partsOfToken(token, TOKEN);
  await loadChecksum();
  const { store } = exchange.context;
  const identity = `${store.id}-${stream.streamId}`;
  const now = await rangeOf(stream);
  if (seen !== undefined && seen['identity'] !== identity) throw replaced('stream', stream.name);
  const signal = endOf(exchange);
  const evidence =
    seen?.['last'] === undefined ? undefined : { last: seen['last'], ceiling: Number(seen['ceiling'] ?? Infinity) };
  if (seen !== undefined && offset > 0) {
    const place = { offset, epoch: Number(seen['epoch']), evidence };
    if (!(await isUnchanged(store, stream, now, place, signal))) throw truncated(stream.name, offset);
  }
  const history = new StreamHistory(stream, identity, now.epoch, evidence, signal);
  exchange.response.setHeader(HISTORY_HEADER, history.token);
  return history;
}

/** `undefined` for `NO_HISTORY`. Throws 400 for anything else that lacks the form. */
export function partsOfToken(token: string, form: RegExp): Record<string, string> | undefined {
  const seen = form.exec(token)?.groups;
  if (seen === undefined && token !== NO_HISTORY) {
    throw badRequest(400, `a history token must be ${NO_HISTORY} or one that the server sent, got ${quote(token)}`);
  }
  return seen;
}

/** Aborted when the client has gone or has its answer: in an outage, a read would wait long beyond that. */
function endOf({ gone, response }: Exchange): AbortSignal {
  const answered = new AbortController();
  response.once('close', () => answered.abort());
  return AbortSignal.any([gone, answered.signal]);
}

/**
 * A record of the reader's epoch or an earlier one proves that no later truncation has reached it, or any before it.
 * A rollback, as by a restore, leaves the epoch as it is. The evidence gives it away.
 */
async function isUnchanged(
  store: Store,
  stream: Stream,
  now: { readonly epoch: number; readonly nextOffset: number },
  seen: { readonly epoch: number; readonly offset: number; readonly evidence: Evidence | undefined },
  signal: AbortSignal,
): Promise<boolean> {
  const { offset, evidence } = seen;
  const isSameEpoch = now.epoch === seen.epoch;
  // A read-only store may not have seen an append or a trim yet that the writer's has shown.
  const mayLag = (): boolean => store.stats().appends === undefined;
  if (isSameEpoch && evidence === undefined) return true;
  if (offset > now.nextOffset) return isSameEpoch && mayLag();
  const batch = await firstRecord(stream, offset - 1, signal);
  if (!isSameEpoch && (batch === undefined || batch.epoch(0) > seen.epoch)) return false;
  if (evidence === undefined || (evidence.last === GONE && mayLag())) return true;
  if (batch?.firstOffset === offset - 1) return describes(evidence.last, batch);
  return isCeiling(stream, offset, evidence.ceiling, signal);
}

export function replaced(kind: 'stream' | 'feed', name: string): MillraceError {
  const again = `deleted and ${kind === 'feed' ? 'declared' : 'created'} again`;
  const message = `${name} is not the ${kind} that was read: it was ${again}, or the server has another store now`;
  return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', message, { details: { [kind]: name } });
}

function truncated(name: string, offset: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_STREAM_TRUNCATED',
    `${name} was truncated or rolled back since it was read: records below ${offset} may have changed, read them again`,
    { details: { stream: name, offset } },
  );
}
