/**
 * The publishers of one stream handle, one object for each reference. A call that is under way holds its publisher, so
 * there is never a second object while the first can still append.
 */
import { Publisher, type PublisherHost } from './publisher.ts';

/** These stay although nobody holds them: a stream with fewer publishers never depends on the garbage collector. */
export const RECENT_PUBLISHERS = 1_024;

export interface PublisherHandlesHost extends PublisherHost {
  /** Called once for a publisher that was collected, before another object is made for its reference. */
  released(reference: string): void;
}

export class PublisherHandles {
  readonly #host: PublisherHandlesHost;
  /** Oldest first. */
  readonly #recent = new Map<string, Publisher>();
  #older: Map<string, WeakRef<Publisher>> | undefined;
  #collected: FinalizationRegistry<string> | undefined;

  constructor(host: PublisherHandlesHost) {
    this.#host = host;
  }

  get(reference: string): Publisher {
    return this.#recent.get(reference) ?? this.#findOlder(reference) ?? this.#make(reference);
  }

  /** The stream is to be truncated: returns what forgets the ids that are pending by now, for they may be truncated. */
  pendingIdsToForget(): () => void {
    const older = [...(this.#older?.values() ?? [])].map((weak) => weak.deref());
    const forget = [...this.#recent.values(), ...older].map((publisher) => publisher?.pendingIdsToForget());
    return () => {
      for (const forgetPendingId of forget) forgetPendingId?.();
    };
  }

  /** Releases the publisher if it was collected. */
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
