/** The streams of a store with a WAL: their newest records and truncations may be in no segment yet. */
import { ONE_RUN, type Trimmed } from '../../coordinator/coordinator.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import { outOfRange } from '../../errors/offset-checks.ts';
import type { UnflushedRecords } from '../../read/cursor.ts';
import type { Followers } from '../../read/followers.ts';
import type { StoredEnd, StoredRange } from '../../read/stream-info.ts';
import type { StreamChanges } from '../../read/removals.ts';
import { Truncations } from '../../read/truncations.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import { tailInMemory } from '../../stream/tail-in-memory.ts';
import type { StreamState, StreamTail, Truncation } from '../../stream/tail.ts';
import type { Trimming } from '../../deletion/retention/trimming.ts';
import type { RecoveredStream } from '../recovery/recovered-streams.ts';
import type { LocalWriter } from '../writer/local-writer.ts';

export interface WalTailParts {
  readonly followers: Followers;
  readonly recovered: ReadonlyMap<number, RecoveredStream>;
  readonly truncations: StreamChanges;
  trimming(): Trimming;
}

export class WalTail implements StreamTail {
  readonly unflushed: UnflushedRecords;
  readonly unflushedTotals: StreamTail['unflushedTotals'];
  readonly durableNextOffset: StreamTail['durableNextOffset'];
  readonly #writer: LocalWriter;
  readonly #parts: WalTailParts;
  readonly #truncations = new Truncations();
  /** By stream, the log position behind its last truncation, until that is durable. */
  readonly #truncating = new Map<number, number>();

  constructor(writer: LocalWriter, parts: WalTailParts) {
    this.#writer = writer;
    this.#parts = parts;
    const inMemory = tailInMemory((streamId) => writer.memoryOf(streamId), this.#truncations);
    this.unflushed = inMemory.unflushed;
    this.unflushedTotals = inMemory.unflushedTotals;
    this.durableNextOffset = inMemory.durableNextOffset;
    for (const [streamId, { truncated }] of parts.recovered) {
      for (const end of truncated) this.#truncations.add(streamId, end);
    }
  }

  look(streamId: number): void {
    this.#writer.memoryOf(streamId);
  }

  assignedEnd(stream: StoredEnd): StoredEnd {
    return stream;
  }

  knownRange(stream: StreamState): StoredRange | undefined {
    if (!this.#parts.trimming().isSettled) return undefined;
    const inMemory = this.unflushed.firstOffset(stream.streamId);
    return { firstOffset: stream.firstOffset, nextOffset: inMemory ?? stream.nextOffset, epoch: stream.epoch };
  }

  endBeyond(stream: StreamState): number {
    return stream.nextOffset;
  }

  isUnassigned(stream: StreamState, offset: number): boolean {
    // Whoever was told of a record by a producer in another thread may be here before this thread was woken.
    if (offset >= stream.nextOffset) this.look(stream.streamId);
    return offset >= stream.nextOffset;
  }

  whenPlaced(stream: StreamState, offset: number): Promise<void> | undefined {
    const { lane } = this.#writer;
    const isQueued = this.isUnassigned(stream, offset) && offset < stream.nextOffset + lane.queuedRecordsOf(stream);
    return isQueued ? lane.drained() : undefined;
  }

  /** An append in the ring is acknowledged by the WAL, whatever becomes of its stream. */
  hasUncommitted(): boolean {
    return false;
  }

  earlierAppends(stream: StreamState): Promise<unknown> | undefined {
    return this.#writer.producers.earlierAppends(stream);
  }

  async trim(stream: StreamState, beforeOffset: number, earlier: Promise<unknown> | undefined): Promise<void> {
    const check = (): void => {
      if (beforeOffset > stream.nextOffset) throw outOfRange(stream.name, beforeOffset, stream.nextOffset);
    };
    check();
    const move = (): Promise<Trimmed> => {
      check();
      return this.#trimUnflushed(stream, beforeOffset);
    };
    await this.#parts.trimming().trim(stream.streamId, move, earlier);
  }

  truncator(stream: StreamState): (truncation: Truncation) => Promise<void> {
    return (truncation) => {
      const trimming = this.#parts.trimming();
      return trimming.truncate(stream.streamId, () => this.#truncate(stream, truncation, trimming));
    };
  }

  whenTruncated(streams: readonly { readonly streamId: number }[]): Promise<void> | undefined {
    if (this.#truncating.size === 0) return undefined;
    const { lane } = this.#writer;
    const end = streams.reduce((last, { streamId }) => Math.max(last, this.#truncating.get(streamId) ?? 0), 0);
    return end > lane.durableEnd ? lane.whenDurable(end) : undefined;
  }

  async catchUp(stream: StreamState): Promise<void> {
    const { manifest, trackers } = this.#writer;
    const { firstOffset } = await manifest.findRuns(stream.streamId, 0, ONE_RUN);
    if (firstOffset > stream.firstOffset) await trackers.trimmed(stream.streamId, firstOffset);
  }

  deleted({ streamId, config }: StreamDescription): void {
    this.#truncations.drop(streamId);
    if (config.deletionDeadline === undefined) return;
    // A deleted stream has no deletion deadline any more, so its unflushed records are kept out of segments.
    const { lane, flush } = this.#writer;
    flush.omitted.add(streamId);
    const forget = (): void => lane.holds.afterFlush(() => flush.omitted.delete(streamId));
    if (lane.hasQueue) lane.drained().then(forget, forget);
    else forget();
  }

  released(streamId: number): void {
    // A feed's reader holds no handle, and may have a lookup under way that predates the flush of these truncations.
    if (this.#truncations.since(streamId, Infinity).count > 0) this.#parts.truncations.note(streamId);
    this.#truncations.drop(streamId);
  }

  async #truncate(stream: StreamState, { nextOffset, queued, config }: Truncation, trimming: Trimming): Promise<void> {
    const { streamId, name } = stream;
    const writer = this.#writer;
    const { firstOffset } = await writer.manifest.findRuns(streamId, 0, ONE_RUN);
    if (nextOffset < firstOffset) throw outOfRange(name, nextOffset, firstOffset);
    const placed = queued();
    await writer.laneFor(streamId).truncate(stream, nextOffset, (epoch) => {
      this.#truncations.add(streamId, { nextOffset, epoch });
      this.#truncating.set(streamId, writer.lane.producer.logEnd);
      this.#parts.truncations.note(streamId);
      this.#parts.followers.wake(streamId);
      writer.trackers.of(stream).truncate(nextOffset, firstOffset);
      placed();
    });
    if ((this.#truncating.get(streamId) ?? 0) <= writer.lane.durableEnd) this.#truncating.delete(streamId);
    if (config().deletionDeadline === undefined) return;
    // A trim of nothing stays pending, with its time, until the truncation is committed: that starts the deadline.
    await trimming.together(() => unlessGone(this.#trimUnflushed(stream, 0), undefined));
  }

  /** Trims without a flush. No truncation of the stream may be under way. */
  async #trimUnflushed({ streamId, epoch }: StreamState, beforeOffset: number): Promise<Trimmed> {
    const writer = this.#writer;
    // The log start must not pass records whose write has failed. A producer's lane shows only durable frames.
    const { memtable, durableEnd } = writer.memoryOf(streamId);
    const position = memtable.positionOf(streamId, beforeOffset - 1);
    if (position !== undefined && position >= durableEnd) await writer.lane.whenDurable(position + 1);
    const trimmed = await writer.manifest.trimUnflushed(streamId, beforeOffset, epoch);
    writer.memoryOf(streamId).memtable.trim(streamId, trimmed.firstOffset);
    return trimmed;
  }
}
