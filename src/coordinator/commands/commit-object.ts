/** The commit of an object made of appends. */
import { atOnce, mapped, type Sliced, visit } from '../../base/slices.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { CommitAnswer, CommitRun, ObjectCommit, RunAnswer, Truncation } from '../coordinator.ts';
import { ANSWER_REFUSED, type ObjectRow, type StreamRow } from '../state/rows.ts';
import type { StateEvent } from '../state/event.ts';
import type { State } from '../state/state.ts';
import { checkContent, checkInteger } from './checks.ts';
import { conflict, decide, type Decision } from './decision.ts';
import { CommitJournals } from './journal-writer.ts';
import { checkLane, checkReserved, checkSameContent, copySlot } from './object-commands.ts';
import { LastIds } from './last-ids.ts';
import { checkTruncation } from './stream-commands.ts';

const GENERATION_MAX = 2 ** 16 - 1;

export function commitObject(state: State, commit: ObjectCommit): Decision<CommitAnswer> {
  return atOnce(commitObjectSliced(state, commit));
}

export function* commitObjectSliced(state: State, commit: ObjectCommit): Sliced<Decision<CommitAnswer>> {
  yield* checkContent(commit);
  const { key, bytes, checksum, generation = 0, relative = false, wal } = commit;
  checkInteger(generation, 'a generation', 0, GENERATION_MAX);
  const found = state.findObject(key);
  if (found !== undefined && found.committedAt > 0) return decide(yield* storedAnswer(found, commit));
  const object = checkReserved(state, found, key);
  if (wal !== undefined) checkLane(state, wal);
  const watermarks = new Watermarks(state);
  const truncations: Truncation[] = [];
  yield* visit(commit.truncations ?? [], 1, (truncation) => {
    if (watermarks.truncate(truncation)) truncations.push(truncation);
  });
  let ascends = true;
  yield* visit(
    commit.runs,
    0.1,
    ({ streamId }, index) => (ascends &&= streamId <= (commit.runs[index + 1]?.streamId ?? Infinity)),
  );
  const runs: CommitRun[] = [];
  const answers: RunAnswer[] = [];
  const refused: number[] = [];
  yield* visit(commit.runs, placingWork, (asked, index) => {
    const { run, answer } = watermarks.place(asked, relative);
    // The flush was under way as the stream was deleted. Its deadline is unknown by now, so the bytes are due at once.
    const isErased = wal !== undefined && answer.firstOffset === undefined && state.hasErasedStream;
    if (answer.refused === true || isErased) refused.push(runs.length);
    runs.push(run);
    answers.push(answer);
    if (ascends && commit.runs[index + 1]?.streamId !== run.streamId) watermarks.finish(run.streamId);
  });
  const committed: StateEvent = {
    type: 'objectCommitted',
    objectNumber: object.number,
    bytes,
    checksum,
    generation,
    relative,
    truncations,
    runs,
    refused,
    wal: wal === undefined ? undefined : copySlot(wal),
  };
  return { answer: { runs: answers, replayed: false }, events: [committed, ...(yield* watermarks.events())] };
}

export function placingWork({ publishers }: CommitRun): number {
  return 1 + 4 * (publishers?.length ?? 0);
}

/** What the first commit under the key answered. */
function storedAnswer(object: ObjectRow, commit: ObjectCommit): Sliced<CommitAnswer> {
  checkSameContent(object, commit);
  return replayedAnswer(commit, object.answer ?? commit.runs.map((run) => run.firstOffset));
}

/** `offsets`: what the object's row holds for its runs. */
export function* replayedAnswer(commit: ObjectCommit, offsets: readonly number[]): Sliced<CommitAnswer> {
  if (offsets.length !== commit.runs.length) {
    throw conflict(`object ${commit.key} is committed with ${offsets.length} runs, not ${commit.runs.length}`, {
      key: commit.key,
      expected: offsets.length,
      actual: commit.runs.length,
    });
  }
  const runs = yield* mapped(commit.runs, 0.5, ({ streamId }, index): RunAnswer => {
    const offset = offsets[index] as number;
    if (offset === ANSWER_REFUSED) return { streamId, firstOffset: undefined, refused: true };
    return { streamId, firstOffset: offset < 0 ? undefined : offset };
  });
  return { runs, replayed: true };
}

interface StreamPlace {
  readonly row: StreamRow;
  /** Of streams that a run names publishers of. */
  publishers: LastIds | undefined;
  next: number;
  epoch: number;
}

/**
 * The run without its pending ids, `shift` further on. Spelled out: a spread costs 3 us, and a commit has thousands.
 */
export function placedRun(run: CommitRun, shift: number): CommitRun {
  return {
    streamId: run.streamId,
    firstOffset: run.firstOffset + shift,
    nextOffset: run.nextOffset + shift,
    records: run.records,
    userBytes: run.userBytes,
    trackingBytes: run.trackingBytes,
    firstTimestamp: run.firstTimestamp,
    lastTimestamp: run.lastTimestamp,
    epoch: run.epoch,
    byteOffset: run.byteOffset,
    byteLength: run.byteLength,
    chunks: run.chunks,
    trackingSnapshot: run.trackingSnapshot === true,
  };
}

/** Where each stream of a commit stands while its runs are placed one after the other. */
export class Watermarks {
  readonly #state: State;
  readonly #streams: Map<number, StreamPlace> = new Map();
  /** The place that was found last. It enters `#streams` only if another is asked for before it is finished. */
  #current: StreamPlace | undefined;
  readonly #journals: CommitJournals;

  constructor(state: State) {
    this.#journals = new CommitJournals(state);
    this.#state = state;
  }

  /** Returns false when the stream was deleted: there is nothing to truncate. */
  truncate(truncation: Truncation): boolean {
    const stream = this.#find(truncation.streamId);
    if (stream === undefined) return false;
    checkTruncation(stream.row, truncation, stream.next, stream.epoch);
    stream.next = truncation.nextOffset;
    stream.epoch = truncation.epoch;
    return true;
  }

  /** The high watermark behind the runs placed so far; `undefined` for a deleted stream. */
  nextOffset(streamId: number): number | undefined {
    return this.#find(streamId)?.next;
  }

  /** Whether no publisher of the run has moved on. */
  accepts({ streamId, publishers }: CommitRun): boolean {
    const stream = publishers === undefined ? undefined : this.#find(streamId);
    if (publishers === undefined || stream === undefined) return true;
    return (stream.publishers ??= new LastIds(stream.row)).accepts(publishers);
  }

  /** Returns the run with its final offsets. `isRefused`: it only adds dead bytes. */
  place(asked: CommitRun, relative: boolean, isRefused: boolean = false): { run: CommitRun; answer: RunAnswer } {
    const { publishers } = asked;
    const run = publishers === undefined ? asked : placedRun(asked, 0);
    const { streamId } = run;
    if (relative && run.firstOffset !== 0)
      throw invalid(`a relative run must start at offset 0, not ${run.firstOffset}`);
    const stream = this.#find(streamId);
    if (stream === undefined) return { run, answer: { streamId, firstOffset: undefined } };
    if (isRefused || !this.accepts(asked)) {
      return { run, answer: { streamId, firstOffset: undefined, refused: true } };
    }
    const shift = relative ? stream.next : 0;
    const placed = relative ? placedRun(run, shift) : run;
    if (placed.firstOffset !== stream.next) {
      throw conflict(
        `a run of stream ${streamId} starts at offset ${placed.firstOffset}, its high watermark is ${stream.next}`,
        { streamId, expected: stream.next, actual: placed.firstOffset },
      );
    }
    if (run.epoch < stream.epoch) {
      throw conflict(`stream ${streamId} is at epoch ${stream.epoch}, so a run of epoch ${run.epoch} is stale`, {
        streamId,
        expected: stream.epoch,
        actual: run.epoch,
      });
    }
    checkInteger(placed.nextOffset, 'the next offset of a run');
    stream.next = placed.nextOffset;
    stream.epoch = run.epoch;
    if (publishers !== undefined) stream.publishers?.move(publishers, shift, placed);
    if (relative) this.#journals.add(stream.row.name, placed);
    return { run: placed, answer: { streamId, firstOffset: placed.firstOffset } };
  }

  /** No further run of the stream follows. A flush has too many streams to remember them all. */
  finish(streamId: number): void {
    if (this.#current?.row.streamId === streamId && this.#current.publishers === undefined) this.#current = undefined;
  }

  /** What the runs placed so far change about feeds and publishers. */
  *events(): Sliced<StateEvent[]> {
    this.#remember();
    const events: StateEvent[] = this.#journals.events();
    yield* visit(this.#streams.values(), 3, ({ publishers }) =>
      events.push(...(publishers?.events(this.#state.now) ?? [])),
    );
    return events;
  }

  /** `undefined` for a deleted stream. */
  #find(streamId: number): StreamPlace | undefined {
    if (this.#current?.row.streamId === streamId) return this.#current;
    this.#remember();
    const known = this.#streams.get(streamId);
    if (known !== undefined) return known;
    const row = this.#state.streams.get(streamId);
    if (row === undefined) {
      // Ids are never reused: one that was handed out and is no longer there belonged to a deleted stream.
      if (Number.isSafeInteger(streamId) && streamId > 0 && streamId < this.#state.nextStreamId) return undefined;
      throw new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', `stream ${streamId} was never created`, {
        details: { streamId },
      });
    }
    return (this.#current = { row, publishers: undefined, next: row.nextOffset, epoch: row.epoch });
  }

  #remember(): void {
    if (this.#current !== undefined) this.#streams.set(this.#current.row.streamId, this.#current);
    this.#current = undefined;
  }
}
