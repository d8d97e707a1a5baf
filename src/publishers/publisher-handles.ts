/**
 * Keeps one `Publisher` object for each reference of a stream handle. Older objects are held weakly, so that unused
 * ones can be garbage collected. A call that is under way keeps its publisher alive, so a second object is never made
 * while the first can still append.
 */
import { Publisher, type PublisherHost } from './publisher.ts';

/**
 * This many of the newest publishers are kept even if the application has dropped them. So in a stream with no more
 * publishers than this, none is ever collected, and behaviour does not depend on when the garbage collector runs.
 */
export const RECENT_PUBLISHERS = 1_024;

export interface PublisherHandlesHost extends PublisherHost {
  /** Called once for a publisher that was collected, before another object is made for its reference. */
  released(reference: string): void;
}

export class PublisherHandles {
  readonly #host: PublisherHandlesHost;
  /** The newest publishers, in the order of their creation. */
  readonly #recent = new Map<string, Publisher>();
  #older: Map<string, WeakRef<Publisher>> | undefined;
  #collected: FinalizationRegistry<string> | undefined;

  constructor(host: PublisherHandlesHost) {
    this.#host = host;
  }

  get(reference: string): Publisher {
    return this.#recent.get(reference) ?? this.#findOlder(reference) ?? this.#make(reference);
  }

  /**
   * Called before a truncation. Returns a function that makes every publisher forget the ids that it has handed to the
   * lane so far, because the truncation may remove their records.
   */
  pendingIdsToForget(): () => void {
    const older = [...(this.#older?.values() ?? [])].map((weak) => weak.deref());
    const forget = [...this.#recent.values(), ...older].map((publisher) => publisher?.pendingIdsToForget());
    return () => {
      for (const forgetPendingId of forget) forgetPendingId?.();
    };
  }

  /** Looks for a weakly held publisher. If it was garbage collected, this removes its entry and calls `released`. */
  #findOlder(reference: string): Publisher | undefined {
    const publisher = this.#older?.get(reference)?.deref();
    if (publisher === undefined && this.#older?.delete(reference) === true) this.#host.released(reference);
    return publisher;
  }

  #make(reference: string): Publisher {
    const publisher = new Publisher(reference, this.#host);
    this.#recent.set(reference, publisher);
    if (this.#recent.size > RECENT_PUBLISHERS) this.#weaken(this.#recent.values().next().value as Publisher);
    return publisher;
  }

  #weaken(publisher: Publisher): void {
    const { reference } = publisher;
    this.#recent.delete(reference);
    (this.#older ??= new Map()).set(reference, new WeakRef(publisher));
    this.#collected ??= new FinalizationRegistry((collected) => void this.#findOlder(collected));
    this.#collected.register(publisher, reference);
  }
}
