/**
 * Remembers what a feed had lost when a client began at its oldest record. The client names its reading in each request
 * with the query parameter `reading`, and is then told only of later losses, also after it has resumed by position.
 */
import type { ServerResponse } from 'node:http';
import { lru } from '../../base/lru.ts';
import { quote } from '../../errors/quote.ts';
import type { Feed } from '../../index.ts';
import { badRequest } from './problem.ts';

type Reading = NonNullable<NonNullable<Parameters<Feed['readBatchesFor']>[2]>['reading']>;

const READING = /^(?<end>\d{1,15})\.[\w-]{1,64}$/;
/** Of all readings together, in streams and objects that they remember. */
const SIZE_MAX: number = 2 ** 20;
/** Keeps the number of readings near 1,000 at most. */
const SIZE_MIN = 1_024;

export class FeedReadings {
  /** The cache measures a value only when it is new, so each one is wrapped again when it may have grown. */
  readonly #readings = lru<string, { readonly reading: Reading }>(SIZE_MAX, {
    weigh: ({ reading }) => SIZE_MIN + (reading.losses?.size ?? 0),
  });

  /** The reading of that name, for one request. One that the server has forgotten begins again. */
  of(feed: Feed, name: string | undefined, response: ServerResponse): Reading | undefined {
    if (name === undefined) return undefined;
    const end = READING.exec(name)?.groups?.['end'];
    if (end === undefined) {
      throw badRequest(400, `reading must be the feed's nextPosition, a dot and a random id, got ${quote(name)}`);
    }
    const key = `${feed.target.streamId}:${name}`;
    const reading = this.#readings.get(key)?.reading ?? { end: Number(end) };
    const keep = (): void => void this.#readings.set(key, { reading });
    keep();
    response.once('close', keep);
    return reading;
  }
}
