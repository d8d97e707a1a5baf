/** What the open filling of a store without a WAL holds besides records: publishers' claims and atomic batches. */
import type { PublisherClaim } from '../coordinator/coordinator.ts';
import type { LocalBatch } from '../flush/local-batches.ts';
import type { LocalClaims } from '../flush/local-claims.ts';
import type { Mutable } from '../record/run-columns.ts';
import type { BatchFilling } from './shared-batch-judge.ts';

/**
 * Streams and offsets of the batches in one filling, unless it has only one. Each makes up to two runs, and the limit
 * also keeps the coordinator's transaction short.
 */
export const FILLING_ENTRIES_MAX = 16_384;

/** What the commit of a filling needs. */
export interface FillingNotes {
  readonly claims: LocalClaims;
  readonly batches: readonly LocalBatch[];
}

export class SharedFilling implements BatchFilling {
  readonly #seal: () => void;
  #claims = new Map<number, PublisherClaim[]>();
  /** Those of each stream's last run, by reference. */
  readonly #openClaims = new Map<number, Map<string, Mutable<PublisherClaim>>>();
  #batches: LocalBatch[] = [];
  #entries = 0;

  /** `seal` ends the filling, which calls `take`. */
  constructor(seal: () => void) {
    this.#seal = seal;
  }

  /** Of several records in one run, the first says what came before and the last what is claimed. */
  claim(
    streamId: number,
    reference: string,
    previousId: number | undefined,
    publishingId: number,
    offset: number,
  ): void {
    const known = this.#openClaims.get(streamId)?.get(reference);
    if (known !== undefined) {
      known.publishingId = publishingId;
      known.offset = offset;
      return;
    }
    const claim = { reference, previousId, publishingId, offset };
    const open = this.#openClaims.get(streamId) ?? new Map<string, PublisherClaim>();
    this.#openClaims.set(streamId, open.set(reference, claim));
    const claims = this.#claims.get(streamId);
    if (claims === undefined) this.#claims.set(streamId, [claim]);
    else claims.push(claim);
  }

  makeRoom(entries: number): void {
    if (this.#entries > 0 && this.#entries + entries > FILLING_ENTRIES_MAX) this.#seal();
  }

  add(batch: LocalBatch, entries: number): void {
    this.#batches.push(batch);
    this.#entries += entries;
    for (const { streamId } of batch.parts) this.#openClaims.delete(streamId);
  }

  /** The filling has ended, and the next one is open. */
  take(): FillingNotes {
    const notes = { claims: this.#claims, batches: this.#batches };
    this.#claims = new Map();
    this.#openClaims.clear();
    this.#batches = [];
    this.#entries = 0;
    return notes;
  }
}
