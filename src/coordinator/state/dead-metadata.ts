/**
 * Metadata that was replaced or deleted stays in the manifest's files until the next snapshot. This says when a
 * deletion deadline needs one. It follows from the log's events, so it is in no snapshot.
 */
import type { StreamRow } from './rows.ts';

/** The writer looks after each batch, and housekeeping sends one at least this often. */
const LOOK_INTERVAL = 10_000;

export class DeadMetadata {
  /** The coordinator's time from which a snapshot is due. */
  eraseAt: number = Infinity;
  /** Streams that have some, and may yet be given a deadline. */
  readonly #streamIds = new Set<number>();

  /** Before the stream's metadata is replaced. */
  replaced(stream: StreamRow, now: number): void {
    if (stream.metadata !== undefined) this.#streamIds.add(stream.streamId);
    this.configured(stream, now);
  }

  deleted(stream: StreamRow, now: number): void {
    this.replaced(stream, now);
    this.#streamIds.delete(stream.streamId);
  }

  /** Half of the deadline is left for the snapshot itself. */
  configured({ streamId, config: { deletionDeadline = Infinity } }: StreamRow, now: number): void {
    if (!this.#streamIds.has(streamId)) return;
    this.eraseAt = Math.min(this.eraseAt, now + deletionDeadline / 2 - LOOK_INTERVAL);
  }

  /** A snapshot has replaced the files. */
  erased(): void {
    this.eraseAt = Infinity;
    this.#streamIds.clear();
  }
}
