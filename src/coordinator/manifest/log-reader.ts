/** Follows a log from block to block, and judges its tail. */
import type { FileHandle } from '../../base/file-system.ts';
import { inSlices, type Sliced, Slicer } from '../../base/slices.ts';
import type { StateGate } from '../state-gate.ts';
import { advanceTime, applySliced } from '../state/apply.ts';
import { isBookkeeping, type StateEvent } from '../state/event.ts';
import type { State } from '../state/state.ts';
import { findLaterBlock, readBlock } from './block-reader.ts';
import type { ChainEnd, FileIdentity } from './block-writer.ts';
import { ByteReader, PayloadError } from './byte-reader.ts';
import { readSliced } from './codec.ts';
import { stateEvent } from './event-codec.ts';
import { contentFailure, corrupt } from './failures.ts';
import { FileWindow } from './file-window.ts';

export type LogSource = Pick<FileHandle, 'path' | 'read' | 'sizeSync'>;

export interface LogBatch {
  readonly now: number;
  readonly events: readonly StateEvent[];
}

export function readBatch(payload: Uint8Array): LogBatch {
  const reader = new ByteReader(payload);
  const now = reader.unsigned();
  const events: StateEvent[] = [];
  while (reader.remaining > 0) events.push(stateEvent.read(reader));
  return { now, events };
}

/** Applies a log to a state, as far as it goes and, later, as far as it has grown. */
export class LogReplay {
  /** Is told each event once it is applied. */
  applied: ((event: StateEvent) => void) | undefined;
  /** The checksum of the last block that is more than bookkeeping, or else of the opening block. */
  revised: bigint = 0n;
  readonly #handle: LogSource;
  readonly #identity: FileIdentity;
  readonly #state: State;
  /** A place that the log certainly reached. */
  readonly #reached: ChainEnd | undefined;
  #end: ChainEnd;
  #lastBlock: number;
  #isLastEmpty = true;
  #tornBytes = 0;
  /** Why a block was applied in part only: it cannot be tried again. */
  #halfApplied: { readonly error: unknown } | undefined;

  constructor(handle: LogSource, identity: FileIdentity, from: ChainEnd, state: State, reached?: ChainEnd) {
    this.#handle = handle;
    this.#reached = reached;
    this.#identity = identity;
    this.#state = state;
    this.#end = from;
    this.#lastBlock = from.position;
  }

  /** Behind the last sound block. */
  get end(): ChainEnd {
    return this.#end;
  }

  /** Where the last sound block begins. */
  get lastBlock(): number {
    return this.#lastBlock;
  }

  /** Whether the log proves that its applied events were synced: an empty block or a torn write follows them. */
  get isEndSynced(): boolean {
    return this.#isLastEmpty || this.#tornBytes > 0;
  }

  /** Bytes behind `end` that are no sound block. */
  get tornBytes(): number {
    return this.#tornBytes;
  }

  /** Whether a sound block follows `end` in the first `size` bytes. */
  async hasNext(size: number): Promise<boolean> {
    return (await readBlock(new FileWindow(this.#handle, size), this.#identity, this.#end)) !== undefined;
  }

  /**
   * Applies the blocks up to the end of the file or to `limit`. What follows the last sound block is taken as torn when
   * no sound block lies behind it, and is `ERR_MILLRACE_MANIFEST_CORRUPT` otherwise. `gate` is shut during each block.
   */
  async advance(limit: number, gate?: StateGate): Promise<void> {
    if (this.#halfApplied !== undefined) throw this.#halfApplied.error;
    const window = new FileWindow(this.#handle, Math.min(this.#handle.sizeSync(), limit));
    const slicer = new Slicer();
    for (;;) {
      const block = await readBlock(window, this.#identity, this.#end);
      if (block === undefined) break;
      if (gate !== undefined) await gate.shut();
      try {
        await inSlices(this.#apply(block.payload, block.end), slicer);
      } finally {
        if (gate !== undefined) await gate.open();
      }
      this.#lastBlock = this.#end.position;
      this.#end = block.end;
      this.#holdAgainstMarker();
    }
    const { sequence, position } = this.#end;
    const later = await findLaterBlock(window, this.#identity, this.#end);
    if (later !== undefined) {
      throw corrupt(window.path, position, `block ${sequence} is invalid, but a valid block follows at ${later}`);
    }
    this.#refuseShortLog();
    this.#tornBytes = Math.max(0, window.size - position);
  }

  /** Blocks are a chain: with the same one at the marker, all in front of it are the same. */
  #holdAgainstMarker(): void {
    const { sequence, position, previous } = this.#end;
    if (this.#reached?.sequence !== sequence) return;
    if (this.#reached.position === position && this.#reached.previous === previous) return;
    const problem = `block ${sequence - 1} has changed since the store was closed`;
    throw corrupt(this.#handle.path, this.#lastBlock, problem);
  }

  #refuseShortLog(): void {
    const { sequence, position } = this.#end;
    if (this.#reached === undefined || this.#reached.sequence <= sequence) return;
    const problem = `the log ends here, but ended at ${this.#reached.position} when the store was closed`;
    throw corrupt(this.#handle.path, position, problem);
  }

  *#apply(payload: Uint8Array, { previous: checksum }: ChainEnd): Sliced<void> {
    const state = this.#state;
    try {
      const reader = new ByteReader(payload);
      const now = reader.unsigned();
      if (now < state.now) throw new PayloadError(`time goes back from ${state.now} to ${now}`);
      advanceTime(state, now);
      if (this.#end.sequence === 0) this.revised = checksum;
      this.#isLastEmpty = reader.remaining === 0;
      // One at a time: the decoded events of a whole block would outweigh the state that they make.
      while (reader.remaining > 0) {
        const event = yield* readSliced(stateEvent, reader);
        yield* applySliced(state, event);
        if (!isBookkeeping(event)) this.revised = checksum;
        this.applied?.(event);
      }
      yield 10;
    } catch (error) {
      this.#halfApplied = { error: contentFailure(this.#handle.path, this.#end.position, error) };
      throw this.#halfApplied.error;
    }
  }
}
