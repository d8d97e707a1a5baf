/** Tells a filtered follower how far it has looked, in events with only an id, at a bounded rate. */
import { systemTimers } from '../../base/timers.ts';
import type { StartWatch } from '../../internal.ts';
import type { Exchange } from './exchange.ts';

/** Milliseconds from a move to its event, which also covers the moves in between. */
const INTERVAL_MIN = 250;
/** Each event takes a few lookups. So the interval grows with the followers, to 100 events a second for them all. */
const INTERVAL_PER_FOLLOWER = 10;

/** How far a filtered read of a stream or a feed has looked. */
export type ReadPlace = Parameters<NonNullable<StartWatch['placeWatch']>['looked']>[0];

export interface PlaceIds {
  /** Looks up the end of the history token for a follower at `next`. It is empty if that cannot be read. */
  evidenceBelow(next: number): Promise<string>;
  /** The event for the place, after any others that the client must have first. It is sent at once. */
  eventsAt(place: ReadPlace, evidence: string): string;
}

export class PlaceEvents {
  readonly #exchange: Exchange;
  readonly #ids: PlaceIds;
  /** Where the client would go on by its last id. */
  #told: number | undefined;
  /** The read's latest place, if that is another one. */
  #untold: ReadPlace | undefined;
  /** Counts the calls of `told`. A place from before the last call may lie below the client's id. */
  #toldCount = 0;
  #isTelling = false;

  constructor(exchange: Exchange, ids: PlaceIds) {
    this.#exchange = exchange;
    this.#ids = ids;
  }

  /** For the read. It moves on only when the events of its earlier records are written. */
  readonly looked = (place: ReadPlace): void => {
    this.#untold = place.next === this.#told ? undefined : place;
    if (this.#untold === undefined || this.#isTelling) return;
    this.#isTelling = true;
    // If the client has gone, this changes nothing. After any other failure, it connects again with its last id.
    this.#tellAll().catch(() => this.#exchange.response.destroy());
  };

  /** Notes that the client gets another id, that of its start or of a record, by which it would go on at `next`. */
  told(next: number | undefined): void {
    this.#told = next;
    this.#untold = undefined;
    this.#toldCount += 1;
  }

  async #tellAll(): Promise<void> {
    const { context, response } = this.#exchange;
    while (this.#untold !== undefined && this.#isOpen()) {
      const interval = Math.max(INTERVAL_MIN, INTERVAL_PER_FOLLOWER * context.metrics.followers);
      await systemTimers.sleep(interval, context.stopping);
      if (response.headersSent && this.#isOpen()) await this.#tell(this.#untold);
    }
    this.#isTelling = false;
  }

  async #tell(place: ReadPlace | undefined): Promise<void> {
    if (place === undefined) return;
    const toldCount = this.#toldCount;
    const evidence = await this.#ids.evidenceBelow(place.next);
    if (toldCount !== this.#toldCount || !this.#isOpen()) return;
    this.#told = place.next;
    if (this.#untold?.next === place.next) this.#untold = undefined;
    await this.#exchange.write(this.#ids.eventsAt(place, evidence));
  }

  #isOpen(): boolean {
    const { context, response } = this.#exchange;
    return !response.writableEnded && !response.destroyed && !context.stopping.aborted;
  }
}
