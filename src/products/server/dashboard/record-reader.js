/**
 * Asks the server for the records of a stream: those of a range, or those that Live follows. A `source` has the
 * stream's `name`, its `history` token, and the `filter` as the server's parameters.
 */
import { eventsOf, get, linesOf, streamPathOf } from './api.js';

/** Bytes of a key or value that are asked for: more is told of, not shown. */
export const PREVIEW_BYTES = 4_096;
/** Live asks for this many records at most once a round, so that a busy stream costs neither side more. */
const ROUND_RECORDS = 250;
const ROUND_MS = 1_000;
/** Live works off a few bursts. It skips once it has fallen further behind in this many rounds without catching up. */
const SETBACKS_MAX = 3;

/** `edge` is where the read has stopped. The server ends a page early if few records match. */
export async function readRange(source, { from, to }, reverse, wanted, signal) {
  const records = [];
  let edge = reverse ? to : from;
  while (records.length < wanted && (reverse ? edge > from : edge < to)) {
    const place = reverse ? { reverse, before: edge } : { from: edge, to };
    const response = await ask(source, 'records', { ...place, limit: wanted - records.length }, signal);
    records.push(...(await linesOf(response)));
    signal.throwIfAborted();
    const next = new URLSearchParams(response.headers.get('millrace-next') ?? '').get(reverse ? 'before' : 'from');
    if (response.headers.get('millrace-more') === 'false') edge = reverse ? from : to;
    else edge = Number(next ?? records.at(-1).offset + (reverse ? 0 : 1));
  }
  return { records, edge };
}

/**
 * Yields each step of Live: the offset `next` that it has reached, and any `row` before that offset. A row is a record,
 * or a gap with the number of offsets `skipped`. `isBehind` says that more than a round of records is waiting.
 */
export async function* follow(source, from, signal) {
  const backlog = new Backlog(source);
  let next = from;
  while (!signal.aborted) {
    const round = new Promise((resolve) => setTimeout(resolve, ROUND_MS));
    const response = await ask(source, 'follow', { from: next, limit: ROUND_RECORDS }, signal);
    for await (const { name, id, data } of eventsOf(response)) {
      const gapEnd = name === 'end' ? await backlog.measure(next, signal) : name === 'skipped' ? data.to : undefined;
      signal.throwIfAborted();
      const record = name === undefined ? data : undefined;
      const row = gapEnd > next ? { offset: next, skipped: gapEnd - next } : record;
      // An id begins with the last offset that the server has looked at, also in an event without a record.
      next = Math.max(next, gapEnd ?? 0, Number.parseInt(id, 10) + 1 || 0);
      yield { row, next, isBehind: backlog.isLarge };
    }
    await round;
  }
}

/** The records that Live has yet to show. It counts those that match the filter, since offsets say nothing of them. */
class Backlog {
  isLarge = false;
  #source;
  /** The offset of the newest record when the last round ended. */
  #newest = Infinity;
  #setbacks = 0;

  constructor(source) {
    this.#source = source;
  }

  /** Called after each full round, which has reached `next`. Returns the offset to skip to, if Live is to skip. */
  async measure(next, signal) {
    const parameters = { reverse: true, to: next - 1, limit: ROUND_RECORDS + 1, preview: 1 };
    const newestFirst = await linesOf(await ask(this.#source, 'records', parameters, signal));
    this.isLarge = newestFirst.length > ROUND_RECORDS;
    // More records have arrived during the round than it has shown.
    const hasGrown = this.isLarge && newestFirst.at(-1).offset > this.#newest;
    this.#newest = newestFirst[0]?.offset ?? next;
    this.#setbacks = this.isLarge ? this.#setbacks + Number(hasGrown) : 0;
    if (this.#setbacks < SETBACKS_MAX) return undefined;
    // Exactly one round is left, so the next one skips again only if the backlog has grown again.
    this.isLarge = false;
    return newestFirst[ROUND_RECORDS - 1].offset;
  }
}

/** The token makes the server refuse, instead of answering with the records of another stream. */
function ask({ name, history, filter }, route, parameters, signal) {
  const all = Object.entries({ preview: PREVIEW_BYTES, onTrimmed: 'skip', ...parameters });
  return get(`${streamPathOf(name)}/${route}?${new URLSearchParams([...all, ...filter])}`, { history, signal });
}
