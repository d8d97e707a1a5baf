/**
 * The publishers of a stream that this thread holds. The store is asked for each once: from then on all their records
 * come from here.
 */
import { type LastPublished, TrackingState } from '../record/tracking-state.ts';
import { addGap } from './refused-ids.ts';
import type { IdRange, PublisherReferences } from '../tracking/stream-references.ts';

export class HeldPublishers implements PublisherReferences {
  /** Ids that each publisher left out: the store's thread may have refused some of them. */
  readonly gaps: Map<string, IdRange[]> = new Map();
  readonly #ask: (reference: string) => Promise<LastPublished | undefined>;
  readonly #state = new TrackingState();
  /** By reference. One promise for all who wait, so that they go on in the order in which they came. */
  readonly #known = new Map<string, Promise<void>>();

  constructor(ask: (reference: string) => Promise<LastPublished | undefined>) {
    this.#ask = ask;
  }

  ready(reference: string): Promise<void> {
    let known = this.#known.get(reference);
    if (known === undefined) {
      known = this.#load(reference);
      this.#known.set(reference, known);
      known.catch(() => this.#known.delete(reference));
    }
    return known;
  }

  publisher(reference: string): LastPublished | undefined {
    return this.#state.publishers.get(reference);
  }

  published(reference: string, publishingId: number, offset: number): void {
    const next = (this.publisher(reference)?.publishingId ?? -1) + 1;
    if (publishingId > next) {
      addGap(this.gaps.getOrInsert(reference, []), [next, publishingId - 1]);
    }
    this.#remember(reference, publishingId, offset);
  }

  forget(): void {
    // This thread alone publishes: what it knows is right.
  }

  /** Nobody holds the publisher. After a failure of the lane its last id may not be durable, and must not be told. */
  released(reference: string, hasFailed: boolean): void {
    if (hasFailed || this.publisher(reference) === undefined) this.#known.delete(reference);
  }

  async #load(reference: string): Promise<void> {
    const lastPublished = await this.#ask(reference);
    // Records that waited for room while the store was asked are newer than its answer.
    if (lastPublished !== undefined && this.publisher(reference) === undefined) {
      this.#remember(reference, lastPublished.publishingId, lastPublished.offset);
    }
  }

  #remember(reference: string, publishingId: number, offset: number): void {
    const evicted = this.#state.published(reference, publishingId, offset);
    if (evicted === undefined) return;
    this.#known.delete(evicted);
    this.gaps.delete(evicted);
  }
}
