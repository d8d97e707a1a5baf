/**
 * Keeps the calls that change a stream in the order in which they were made. Most take effect before they return. One
 * that cannot, such as a truncation, blocks its stream, and later calls on that stream wait here.
 */
import { onAbort } from '../base/abort-listeners.ts';
import { queueMicrotask } from '../base/event-loop.ts';
import { aborted } from '../errors/aborted.ts';
import type { RecordInput } from '../record/record-input.ts';
import { snapshotBytes } from '../record/record-snapshot.ts';

/** About what the promises and closures of a waiting call take. */
const CALL_BYTES = 512;

/** Whether a call may change what becomes of a consumer's offset on one of its streams. */
export type AffectsOffset = (reference: string, offset: number) => boolean;

/** What is known of a call that has to wait. */
export interface Postponed {
  readonly records?: readonly RecordInput[];
  /** Memory that it keeps besides. */
  readonly keptBytes?: number;
  /** Withdraws it. */
  readonly signal?: AbortSignal | undefined;
  /** Default: it affects none. */
  readonly affects?: AffectsOffset | undefined;
}

/** A call that waits for its streams, or blocks them. */
interface Call {
  readonly places: Place[];
  readonly affects: AffectsOffset | undefined;
  /** Absent once it has begun. */
  resume: (() => void) | undefined;
  /** It leaves when the last of these has ended. */
  blockings: number;
}

/** The calls of a stream are linked, so that any of them can be withdrawn. */
interface Place {
  readonly stream: object;
  readonly line: Line;
  readonly call: Call;
  previous: Place | undefined;
  next: Place | undefined;
}

interface Line {
  last: Place | undefined;
  /** Those of its calls that affect offsets. */
  readonly affecting: Set<Call>;
}

export class CallOrder {
  readonly #lines = new Map<object, Line>();
  #resumed: Call | undefined;
  #bytes = 0;

  /** Of the calls that wait. */
  get bytes(): number {
    return this.#bytes;
  }

  get isIdle(): boolean {
    return this.#lines.size === 0;
  }

  /** Whether the running code belongs to a call that has waited: it was made before whatever came meanwhile. */
  get isResuming(): boolean {
    return this.#resumed !== undefined;
  }

  /** Whether a call on the stream has to be postponed. */
  isBlocked(stream: object): boolean {
    return this.#lines.size > 0 && this.#resumed === undefined && this.#lines.has(stream);
  }

  /** Whether storing that offset has to be postponed. Most need not, and so still work while the ring is full. */
  blocksOffset(stream: object, reference: string, offset: number): boolean {
    if (!this.isBlocked(stream)) return false;
    for (const { affects } of this.#lines.get(stream)?.affecting ?? []) {
      if (affects?.(reference, offset) === true) return true;
    }
    return false;
  }

  /** Makes the call at once, or after the earlier ones if one of its streams is blocked. It must run no user code. */
  run<T>(streams: readonly object[], call: () => Promise<T>, postponed: Postponed = {}): Promise<T> {
    return streams.some((stream) => this.isBlocked(stream)) ? this.#postpone(streams, call, postponed) : call();
  }

  /**
   * Later calls on the stream wait until the returned function is called. Inside a call of `run`, that call keeps its
   * place. Otherwise it comes behind what waits already, and does not wait for that.
   */
  block(stream: object, affects?: AffectsOffset): () => void {
    return this.#blocking(this.#resumed ?? this.#enter([stream], affects));
  }

  /** Inside a call of `run`: blocks the stream until `ready` resolves, and then makes the call. */
  async after<T>(stream: object, ready: Promise<void>, call: () => Promise<T>, affects?: AffectsOffset): Promise<T> {
    const blocker = this.#resumed ?? this.#enter([stream], affects);
    const release = this.#blocking(blocker);
    let made: Promise<T>;
    try {
      await ready;
      made = this.#resume(blocker, call);
    } finally {
      release();
    }
    return made;
  }

  /** Resolves when the calls made so far have taken effect. */
  async settled(): Promise<void> {
    await Promise.all([...this.#lines.keys()].map((stream) => this.run([stream], () => Promise.resolve())));
  }

  #postpone<T>(streams: readonly object[], make: () => Promise<T>, postponed: Postponed): Promise<T> {
    const { records = [], keptBytes = 0, signal, affects } = postponed;
    const bytes = records.reduce<number>((sum, record) => sum + snapshotBytes(record), CALL_BYTES + keptBytes);
    const call = this.#enter(streams, affects);
    const release = this.#blocking(call);
    this.#bytes += bytes;
    return new Promise<T>((resolve, reject) => {
      const end = (settle: () => void): void => {
        forget?.();
        call.resume = undefined;
        this.#bytes -= bytes;
        try {
          settle();
        } catch (error) {
          reject(error);
        }
        release();
      };
      const forget = signal && onAbort(signal, () => end(() => reject(aborted(signal))));
      call.resume = () => end(() => void this.#resume(call, make).then(resolve, reject));
    });
  }

  #resume<T>(call: Call, make: () => T): T {
    this.#resumed = call;
    try {
      return make();
    } finally {
      this.#resumed = undefined;
    }
  }

  #blocking(call: Call): () => void {
    let isBlocking = true;
    call.blockings += 1;
    return () => {
      if (isBlocking && (call.blockings -= 1) === 0) this.#leave(call);
      isBlocking = false;
    };
  }

  #enter(streams: readonly object[], affects: AffectsOffset | undefined): Call {
    const call: Call = { places: [], affects, resume: undefined, blockings: 0 };
    for (const stream of new Set(streams)) {
      const line = this.#lines.get(stream) ?? { last: undefined, affecting: new Set() };
      this.#lines.set(stream, line);
      const place: Place = { stream, line, call, previous: line.last, next: undefined };
      if (line.last !== undefined) line.last.next = place;
      line.last = place;
      if (affects !== undefined) line.affecting.add(call);
      call.places.push(place);
    }
    return call;
  }

  #leave(call: Call): void {
    for (const { stream, line, previous, next } of call.places) {
      line.affecting.delete(call);
      if (previous !== undefined) previous.next = next;
      if (next === undefined) line.last = previous;
      else next.previous = previous;
      if (line.last === undefined) this.#lines.delete(stream);
      // Not now: the call that leaves may be in the middle of its write to the ring.
      if (previous === undefined && next !== undefined) queueMicrotask(() => resumeIfFirst(next.call));
    }
  }
}

function resumeIfFirst(call: Call): void {
  if (call.places.every(({ previous }) => previous === undefined)) call.resume?.();
}
