/**
 * Lets a trim wait for the appends that were called before it, and fail if one of them is *lost*: it fails through no
 * fault of its own, or is aborted. An application may append a summary of its old records and then trim them, and must
 * not end up with neither.
 *
 * Ordinary appends are not registered here as they are made, because `Lane.earlierAppends` can find them in the ring
 * and the queue when a trim asks.
 */
import { queueMicrotask } from '../base/event-loop.ts';
import { capture, captured } from '../base/promise-ends.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';

/** A stream's id, or its name. */
type StreamKey = number | string;

/** The appends of a stream between two trims, and the trim that follows them. */
interface Group {
  appends: number;
  trim: { readonly resolve: (value: number) => void; readonly reject: (error: unknown) => void } | undefined;
}

/** Like invalid arguments, these errors are the fault of the append itself. They do not make a later trim fail. */
const OWN_FAULTS: ReadonlySet<string> = new Set([
  'ERR_MILLRACE_RECORD_TOO_LARGE',
  'ERR_MILLRACE_BATCH_TOO_LARGE',
  'ERR_MILLRACE_TOO_MANY_REFERENCES',
  'ERR_MILLRACE_OFFSET_CONFLICT',
  'ERR_MILLRACE_STREAM_HELD',
  'ERR_MILLRACE_STREAM_NOT_FOUND',
]);

export class PendingAppends {
  /** The groups of each stream, oldest first. */
  readonly #groups = new Map<StreamKey, Group[]>();
  readonly #changed: (() => void) | undefined;

  /** `changed` is called when `isEmpty` may have changed. */
  constructor(changed?: () => void) {
    this.#changed = changed;
  }

  get isEmpty(): boolean {
    return this.#groups.size === 0;
  }

  has(stream: StreamKey): boolean {
    return this.#groups.has(stream);
  }

  /**
   * Counts an append as pending until it settles. This marks its rejection as handled, so use `track` for a promise
   * that goes to the user.
   */
  watch(stream: StreamKey, append: Promise<unknown>): void {
    const end = this.#begin(stream);
    append.then(() => end(), end);
  }

  /**
   * Like `watch`, but returns a new promise with the same outcome, whose rejection Node reports if nobody handles it.
   */
  track<T>(stream: StreamKey, append: Promise<T>): Promise<T> {
    this.watch(stream, append);
    return append.then();
  }

  /**
   * Counts an append that was refused at once as pending for one microtask. A trim that is called before the caller can
   * have seen the rejection thus fails too. Returns `error`.
   */
  refused<T>(stream: StreamKey, error: T): T {
    const end = this.#begin(stream);
    queueMicrotask(() => end(error));
    return error;
  }

  /**
   * Resolves when the stream's appends that are counted so far have ended, and rejects if one is lost. Returns
   * `undefined` if none is pending.
   */
  settled(stream: StreamKey): Promise<unknown> | undefined {
    if (!this.#groups.has(stream)) return undefined;
    const promise = new Promise<number>(capture);
    this.#openGroup(stream).trim = { resolve: captured.resolve, reject: captured.reject };
    // The trim may await this promise only later, so an early rejection must not count as unhandled.
    promise.catch(() => undefined);
    return promise;
  }

  /** Rejects all trims that wait for the stream. */
  failTrims(stream: StreamKey, error: MillraceError): void {
    for (const { trim } of this.#groups.get(stream) ?? []) trim?.reject(error);
  }

  #openGroup(stream: StreamKey): Group {
    const groups = this.#groups.getOrInsert(stream, []);
    if (groups.length === 0 || groups.at(-1)?.trim !== undefined) groups.push({ appends: 0, trim: undefined });
    return groups.at(-1) as Group;
  }

  #begin(stream: StreamKey): (error?: unknown) => void {
    const group = this.#openGroup(stream);
    const groups = this.#groups.get(stream) as Group[];
    group.appends += 1;
    this.#changed?.();
    return (error) => {
      group.appends -= 1;
      const loss = group.trim && lossOf(error);
      if (loss !== undefined) for (const { trim } of groups.slice(groups.indexOf(group))) trim?.reject(loss);
      while (groups[0]?.appends === 0) groups.shift()?.trim?.resolve(0);
      if (groups.length === 0) this.#groups.delete(stream);
      this.#changed?.();
    };
  }
}

/**
 * Returns the error with which a later trim must fail after an append failed with `error`, or `undefined` if the trim
 * may go ahead.
 */
function lossOf(error: unknown): MillraceError | undefined {
  if (!isMillraceError(error) || error.kind === 'invalid' || OWN_FAULTS.has(error.code)) return undefined;
  return error.code === 'ERR_MILLRACE_ABORTED' ? notTrimmed('was aborted while it waited', error) : error;
}

/**
 * Makes the error for a trim whose earlier append was lost, where the append's own error would mislead the trim's
 * caller. For example, an abort error would suggest that the trim was aborted.
 */
export function notTrimmed(fate: string, cause?: unknown): MillraceError {
  const message = `nothing was trimmed, because an earlier append ${fate}: trim again once its records are stored`;
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { cause });
}
