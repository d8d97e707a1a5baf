/**
 * Decides which slot generations become inline objects, and encodes those on this thread: a worker would only add
 * delay.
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

/** Of the frames of a slot generation, before compression. */
const SLOT_GENERATION_BYTES_MAX: number = 128 * KIB;
/** Of all inline objects of a store. Each counts at least a page, so this bounds their number too. */
const BACKLOG_BYTES_MAX: number = 256 * MIB;
/** Milliseconds between two looks at the totals, while slot generations are flushed. */
const LOOK_INTERVAL = 1_000;
const KEYS_AT_ONCE = 128;

export interface InlineParts {
  readonly coordinator: SharedCoordinator;
  readonly clock: Clock;
  /** Takes an object for the read cache. */
  readonly keep: (key: string, content: Uint8Array) => void;
  /** Hears what waits to be moved to the object store. */
  readonly waiting: (totals: InlineTotals) => void;
  readonly failed: (error: unknown) => void;
}

export class InlineFlushes {
  readonly keys: ReservedKeys;
  readonly #parts: InlineParts;
  #hasRoom = true;
  #hasWarned = false;
  /** By the monotonic clock; `Infinity` during a look. */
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

  /** False while the database holds all that it should. */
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

  /** Only after a success: the row of a commit that failed may be all that shows that a failover has undone it. */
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
