/**
 * Decides which slot generations become inline objects, and encodes them on the application's thread. They are so small
 * that handing them to a worker would only add delay.
 */
import type { Clock } from '../base/clock.ts';
import type { SharedCoordinator } from '../coordinator/coordinator.ts';
import type { InlineTotals, WithContent } from '../coordinator/inline-objects.ts';
import { isInlineKey } from '../coordinator/object-key.ts';
import { warn } from '../errors/warnings.ts';
import { KIB, MIB } from '../limits/limits.ts';
import { MemoryObjectStore } from '../object/memory-object-store.ts';
import { blockBytes, payloadBytesAt } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, slotBase } from '../ring/geometry.ts';
import type { SealedSlot } from '../ring/producer.ts';
import { type FlushedSegment, type FlushJob, runFlushJob } from './flush-job.ts';
import { ReservedKeys } from './reserved-keys.ts';

/** A flush is inline only if its frames take at most this many bytes before compression. */
const SLOT_GENERATION_BYTES_MAX: number = 128 * KIB;
/**
 * No flush is inline while the coordinator's latest answer says that the inline objects take this much in all. Each
 * object counts as at least one page of the database, so this limits their number too.
 */
const BACKLOG_BYTES_MAX: number = 256 * MIB;
/** Flushes ask the coordinator for the total size of the inline objects at most once in this many milliseconds. */
const LOOK_INTERVAL = 1_000;
const KEYS_AT_ONCE = 128;

export interface InlineParts {
  readonly coordinator: SharedCoordinator;
  readonly clock: Clock;
  /** Puts a new inline object into the read cache. */
  readonly keep: (key: string, content: Uint8Array) => void;
  /** Receives the totals of the inline objects, which are waiting for compaction to move them to the object store. */
  readonly waiting: (totals: InlineTotals) => void;
  readonly failed: (error: unknown) => void;
}

export class InlineFlushes {
  readonly keys: ReservedKeys;
  readonly #parts: InlineParts;
  #hasRoom = true;
  #hasWarned = false;
  /** The monotonic time at which the totals were last fetched. It is `Infinity` while a request is under way. */
  #lookedAt = -Infinity;
  #answeredKey: string | undefined;

  private constructor(parts: InlineParts) {
    this.#parts = parts;
    this.keys = new ReservedKeys(() => parts.coordinator.reserveInline(KEYS_AT_ONCE), parts.clock);
  }

  static async open(parts: InlineParts): Promise<InlineFlushes> {
    await parts.coordinator.enableInline();
    const flushes = new InlineFlushes(parts);
    await flushes.#look();
    return flushes;
  }

  /** False if the inline objects had reached `BACKLOG_BYTES_MAX` when the coordinator was last asked. */
  get hasRoom(): boolean {
    return this.#hasRoom;
  }

  takes({ ring, geometry }: Pick<FlushJob, 'ring' | 'geometry'>, slots: readonly SealedSlot[]): boolean {
    if (this.#parts.clock.monotonic() - this.#lookedAt >= LOOK_INTERVAL) this.#look().catch(this.#parts.failed);
    const view = new DataView(ring);
    let bytes = 0;
    for (const { slotSequence, endPosition } of slots) {
      const base = slotBase(geometry, slotSequence);
      for (let at = base + FIRST_BLOCK_POSITION; at < base + endPosition; at += blockBytes(payloadBytesAt(view, at))) {
        bytes += payloadBytesAt(view, at);
      }
    }
    return this.#hasRoom && bytes <= SLOT_GENERATION_BYTES_MAX;
  }

  async encode(job: FlushJob): Promise<{ readonly segment: FlushedSegment; readonly content: Uint8Array }> {
    const memory = new MemoryObjectStore();
    const segment = await runFlushJob(job, memory);
    if (segment.bytes === 0) return { segment, content: new Uint8Array() };
    const content = await memory.read(job.objectKey, 0, segment.bytes);
    this.#parts.keep(job.objectKey, content);
    return { segment, content };
  }

  contentOfCommit(content: Uint8Array): WithContent {
    return { inline: { content, answeredKey: this.#answeredKey } };
  }

  /**
   * Notes that the commit of `key` succeeded. The coordinator remembers each commit, so that it can answer a
   * repetition. The next inline commit tells it that it may forget this one. Do not call this after a failed commit:
   * only what the coordinator remembers may show whether that commit survived a failover of the database.
   */
  answered(key: string): void {
    if (isInlineKey(key)) this.#answeredKey = key;
  }

  async #look(): Promise<void> {
    const { coordinator, clock, waiting } = this.#parts;
    this.#lookedAt = Infinity;
    const totals = await coordinator.inlineTotals().finally(() => (this.#lookedAt = clock.monotonic()));
    this.#hasRoom = totals.bytes < BACKLOG_BYTES_MAX;
    waiting(totals);
    if (this.#hasRoom || this.#hasWarned) return;
    this.#hasWarned = true;
    const advice = 'appends go to the object store until compaction has moved them; check that it runs and succeeds';
    warn('MILLRACE_INLINE_FULL', `millrace has ${totals.objects} inline objects in PostgreSQL: ${advice}`);
  }
}
