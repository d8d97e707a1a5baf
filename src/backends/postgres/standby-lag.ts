/**
 * What a standby has yet to replay of all that this process has seen. It may answer with an older state, but a reader
 * would take the absence of its stream for a deletion, and that of its position for a truncation. Those are outages.
 */
import { type Place, standbyBehindError } from './postgres-errors.ts';
import type { Sighting } from './sightings.ts';

export class StandbyLag {
  readonly #place: Place;
  readonly #ends: Map<number, number> = new Map();
  readonly #ids: Map<string, number> = new Map();
  /** A feed that is ahead of the server may point at streams that this process has seen nowhere else. */
  readonly #lacksFeed: boolean;

  constructor(place: Place, missing: readonly Sighting[]) {
    this.#place = place;
    this.#lacksFeed = missing.some(({ isFeed }) => isFeed === true);
    for (const { streamId, name, nextOffset = 0 } of missing) {
      this.#ends.set(streamId, Math.max(nextOffset, this.#ends.get(streamId) ?? 0));
      if (name !== undefined) this.#ids.set(name, Math.max(streamId, this.#ids.get(name) ?? 0));
    }
  }

  /** The server has no such stream. */
  checkAbsent(streamId: number): void {
    if (this.#lacksFeed || this.#ends.has(streamId)) throw standbyBehindError(this.#place);
  }

  /** The server has listed the streams of a feed, and a reader will take the list for complete. */
  checkFeeds(): void {
    if (this.#lacksFeed) throw standbyBehindError(this.#place);
  }

  /** The server has this stream under the name, or none. */
  checkName(name: string, streamId: number = 0): void {
    if (streamId < (this.#ids.get(name) ?? 0)) throw standbyBehindError(this.#place);
  }

  /** A reader is at `offset`, and the server's stream ends at `nextOffset`. */
  checkPosition(streamId: number, offset: number, nextOffset: number): void {
    if (nextOffset < offset && offset <= (this.#ends.get(streamId) ?? 0)) throw standbyBehindError(this.#place);
  }
}
