/** A stream as one reading sees it. It is a class for the reason in docs/internals/decisions/reads.md. */
import type { SharedLookups } from '../coordinator/shared-lookups.ts';
import type { CursorStart, CursorTarget } from '../read/cursor.ts';
import type { StoredEnd, StoredRange } from '../read/stream-info.ts';
import type { StreamState, StreamTail } from './tail.ts';

/** Where a reading has started, as `Stream.readWatched` tells it. */
export type ReadStart = Omit<CursorStart, 'found'>;

/** For a follower that may have to go on in another reading before it has had a record. */
export interface StartWatch extends Pick<CursorTarget, 'placeWatch'> {
  /** When an earlier reading began that never found its start: `next` and `last` mean those of that time. */
  readonly begunAt?: number | undefined;
  /** For whom a reading from an offset goes on. It is told of expired tombstones. */
  readonly consumer?: string | undefined;
  /** Told where the reading starts, before anything is read or skipped. */
  readonly started?: ((start: ReadStart) => void) | undefined;
}

interface ReadHandle {
  readonly isDeleted: boolean;
  /** Throws when it can no longer be read. */
  checkReadable(): void;
  /** The offset stored for a consumer, overtaken or not. */
  storedOffset(reference: string, lookups: SharedLookups | undefined): Promise<number | undefined>;
}

export class ReadStream implements CursorTarget {
  readonly streamId: number;
  readonly name: string;
  readonly handle: ReadHandle;
  readonly watch: StartWatch | undefined;
  readonly placeWatch: CursorTarget['placeWatch'];
  /** As `StreamTail.assignedEnd`. */
  readonly assigned: StoredEnd;
  readonly #state: StreamState;
  readonly #tail: StreamTail;

  constructor(handle: ReadHandle, state: StreamState, tail: StreamTail, watch: StartWatch | undefined) {
    this.streamId = state.streamId;
    this.name = state.name;
    this.handle = handle;
    this.watch = watch;
    this.placeWatch = watch?.placeWatch;
    this.assigned = tail.assignedEnd(state);
    this.#state = state;
    this.#tail = tail;
  }

  knownRange(): StoredRange | undefined {
    return this.#tail.knownRange?.(this.#state);
  }

  endsAt(offset: number): boolean {
    return !this.handle.isDeleted && this.#tail.isUnassigned(this.#state, offset);
  }

  /** Storing the offset of a record that was read then takes no lookup, and works in an outage. */
  reached(nextOffset: number): void {
    this.#state.committedEnd = Math.max(this.#state.committedEnd, nextOffset);
  }
}
