/**
 * The last ids of a stream's publishers, in a producer's thread that holds the stream. It asks the store's thread for a
 * last id when that is first needed, and keeps the answer, because no other thread can append while this one holds the
 * stream.
 */
import { type LastPublished, TrackingState } from '../record/tracking-state.ts';
import { addGap } from './refused-ids.ts';
import type { IdRange, PublisherReferences } from '../tracking/stream-references.ts';

export class HeldPublishers implements PublisherReferences {
  /**
   * The ranges of ids that each publisher has skipped here. They are sent to the store's thread when this thread gives
   * the stream back. The store's thread may have refused some of these ids meanwhile, as it could not append, and their
   * retries must not pass for duplicates.
   */
  readonly gaps: Map<string, IdRange[]> = new Map();
  readonly #ask: (reference: string) => Promise<LastPublished | undefined>;
  readonly #state = new TrackingState();
  /** The loading of each reference's last id. All callers await the same promise, so they resume in call order. */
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

  published(reference: string, publishingId: number, offset: number, records: number = 1): void {
    const next = (this.publisher(reference)?.publishingId ?? -1) + 1;
    const first = publishingId - records + 1;
    if (first > next) addGap(this.gaps.getOrInsert(reference, []), [next, first - 1]);
    this.#remember(reference, publishingId, offset);
  }

  forget(): void {
    // Only this thread publishes to the stream, so its last ids cannot be out of date.
  }

  /**
   * Called when the reference's `Publisher` object was garbage collected. If the lane has failed, the last id known
   * here may not be durable, so the next `Publisher` must ask the store's thread again.
   */
  released(reference: string, hasFailed: boolean): void {
    if (hasFailed || this.publisher(reference) === undefined) this.#known.delete(reference);
  }

  async #load(reference: string): Promise<void> {
    const lastPublished = await this.#ask(reference);
    // A queued record may have entered the ring while the store's thread was asked. Its id is newer than the answer.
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
