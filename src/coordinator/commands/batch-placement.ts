/** Judges the batches of one commit in order, each against the state and those before it. It changes no state. */
import { mapped, type Sliced, visit } from '../../base/slices.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { REFERENCES_MAX } from '../../limits/limits.ts';
import { isTimedMarker } from '../../record/offset-markers.ts';
import { type BatchAnswer, type BatchPart, type BatchRefusal, REFUSAL_REASONS } from '../batches.ts';
import type { CommitRun, RunAnswer } from '../coordinator.ts';
import type { StateEvent } from '../state/event.ts';
import type { StreamRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import { placingWork, Watermarks } from './commit-object.ts';
import { storeOffsets } from './offset-commands.ts';

interface PlacedRun {
  readonly run: CommitRun;
  readonly answer: RunAnswer;
}

/** The consumers of one stream, with the offsets of the batches applied so far. */
class StagedConsumers {
  readonly changes: Map<string, number> = new Map();
  readonly #stream: StreamRow;
  /** Date markers and those below the log start do not count against the limit. */
  #count = 0;

  constructor(stream: StreamRow) {
    this.#stream = stream;
    for (const [reference, offset] of stream.consumers) {
      if (offset >= stream.firstOffset && !isTimedMarker(reference)) this.#count += 1;
    }
  }

  countWith(offsets: ReadonlyMap<string, number>): number {
    const { consumers, firstOffset } = this.#stream;
    let count = this.#count;
    for (const [reference, offset] of offsets) {
      const before = this.changes.get(reference) ?? consumers.get(reference) ?? -1;
      count += Number(offset >= firstOffset) - Number(before >= firstOffset);
    }
    return count;
  }

  store(offsets: ReadonlyMap<string, number>): void {
    this.#count = this.countWith(offsets);
    for (const [reference, offset] of offsets) this.changes.set(reference, offset);
  }
}

export class BatchPlacement {
  readonly #state: State;
  readonly #runs: readonly CommitRun[];
  readonly #watermarks: Watermarks;
  readonly #placed: PlacedRun[] = [];
  /** By stream id, the index of the run that was placed last. */
  readonly #lastRuns = new Map<number, number>();
  readonly #consumers = new Map<number, StagedConsumers>();
  /** The streams that take nothing more; see `BatchCommit.keepsOrder`. */
  readonly #stopped: Set<number> | undefined;

  constructor(state: State, runs: readonly CommitRun[], keepsOrder: boolean) {
    this.#stopped = keepsOrder ? new Set() : undefined;
    this.#state = state;
    this.#runs = runs;
    this.#watermarks = new Watermarks(state);
  }

  *judge(parts: readonly BatchPart[]): Sliced<BatchAnswer> {
    const nextOffsets = yield* mapped(parts, 1, ({ streamId }) => this.#endOf(streamId));
    const stopped = parts.findIndex(({ streamId }) => this.#stopped?.has(streamId));
    const refusal: BatchRefusal | undefined =
      stopped >= 0
        ? { reason: 'publisher', part: stopped }
        : firstRefusal(yield* mapped(parts, partWork, (part, index) => this.#reasonAgainst(part, nextOffsets[index])));
    yield* visit(parts, partWork, ({ streamId, run, offsets }) => {
      if (refusal?.reason === 'publisher') this.#stopped?.add(streamId);
      if (run !== undefined) this.#place(run, refusal !== undefined);
      if (refusal === undefined && offsets !== undefined && offsets.size > 0) this.#staged(streamId).store(offsets);
    });
    return refusal === undefined ? { nextOffsets } : { nextOffsets, refusal };
  }

  /** Places the runs that no batch has named, and returns all in their order. */
  finish(): Sliced<PlacedRun[]> {
    return mapped(
      this.#runs,
      placingWork,
      ({ streamId }, index) => this.#placed[index] ?? this.#place(index, this.#stopped?.has(streamId) === true),
    );
  }

  /** What changes about feeds, publishers and consumers. */
  *referenceEvents(): Sliced<StateEvent[]> {
    const events = yield* this.#watermarks.events();
    for (const [streamId, { changes }] of this.#consumers) {
      if (changes.size === 0) continue;
      events.push(...storeOffsets(this.#state, streamId, changes, this.#watermarks.nextOffset(streamId)).events);
      yield 4 * changes.size;
    }
    return events;
  }

  /** The index of a feed ends where its journal did before this commit. */
  #endOf(streamId: number): number | undefined {
    const nextOffset = this.#watermarks.nextOffset(streamId);
    return nextOffset === undefined ? undefined : this.#state.feeds.endOf({ streamId, nextOffset });
  }

  #reasonAgainst(part: BatchPart, nextOffset: number | undefined): BatchRefusal['reason'] | undefined {
    const { streamId, expectedOffset = nextOffset, offsets } = part;
    if (nextOffset === undefined) return 'deleted';
    if (expectedOffset !== nextOffset) return 'conflict';
    const run = part.run === undefined ? undefined : this.#runs[part.run];
    if (run !== undefined && !this.#watermarks.accepts(run)) return 'publisher';
    if (offsets === undefined || offsets.size === 0) return undefined;
    const end = nextOffset + (run?.nextOffset ?? 0);
    for (const offset of offsets.values()) if (offset >= end) return 'outOfRange';
    return this.#staged(streamId).countWith(offsets) > REFERENCES_MAX ? 'tooManyReferences' : undefined;
  }

  #place(index: number, isRefused: boolean): PlacedRun {
    const run = this.#runs[index] as CommitRun;
    // The event appends a stream's runs in the order of their bytes.
    if (index <= (this.#lastRuns.get(run.streamId) ?? -1)) {
      throw invalid(`run ${index} of stream ${run.streamId} is named twice, or is placed after a later one`);
    }
    this.#lastRuns.set(run.streamId, index);
    return (this.#placed[index] = this.#watermarks.place(run, true, isRefused));
  }

  #staged(streamId: number): StagedConsumers {
    const staged = this.#consumers.get(streamId) ?? new StagedConsumers(this.#state.stream(streamId));
    this.#consumers.set(streamId, staged);
    return staged;
  }
}

/** `reasons`: one for each part. */
function firstRefusal(reasons: readonly (BatchRefusal['reason'] | undefined)[]): BatchRefusal | undefined {
  const reason = REFUSAL_REASONS.find((candidate) => reasons.includes(candidate));
  return reason === undefined ? undefined : { reason, part: reasons.indexOf(reason) };
}

export function partWork({ offsets }: BatchPart): number {
  return 2 + 2 * (offsets?.size ?? 0);
}
