/**
 * Lets a trim wait for the appends that were called before it, and fail if one of them is lost: it may be the snapshot
 * that replaces the trimmed records. Appends that the ring or its queue can answer for are not counted here.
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

/** Besides invalid arguments, these are faults of the append itself. They do not concern a later trim. */
const OWN_FAULTS: ReadonlySet<string> = new Set([
  'ERR_MILLRACE_RECORD_TOO_LARGE',
  'ERR_MILLRACE_BATCH_TOO_LARGE',
  'ERR_MILLRACE_TOO_MANY_REFERENCES',
  'ERR_MILLRACE_OFFSET_CONFLICT',
  'ERR_MILLRACE_STREAM_HELD',
  'ERR_MILLRACE_STREAM_NOT_FOUND',
]);

export class PendingAppends {
  /** Oldest first. */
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

  /** Counts an append until it settles. This handles its rejection, so give the caller the result of `track`. */
  watch(stream: StreamKey, append: Promise<unknown>): void {
    const end = this.#begin(stream);
    append.then(() => end(), end);
  }

  /** As `watch`. Returns a promise with the same outcome, whose rejection is still unhandled. */
  track<T>(stream: StreamKey, append: Promise<T>): Promise<T> {
    this.watch(stream, append);
    return append.then();
  }

  /** An append that is refused at once counts until its caller can have seen the rejection. Returns `error`. */
  refused<T>(stream: StreamKey, error: T): T {
    const end = this.#begin(stream);
    queueMicrotask(() => end(error));
    return error;
  }

  /** Resolves when the appends counted so far have ended, and rejects if one is lost. `undefined` without any. */
  settled(stream: StreamKey): Promise<unknown> | undefined {
    if (!this.#groups.has(stream)) return undefined;
    const promise = new Promise<number>(capture);
    this.#openGroup(stream).trim = { resolve: captured.resolve, reject: captured.reject };
    // The trim may look at it only when its turn has come.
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

/** What an append's error makes a later trim fail with, if anything. */
function lossOf(error: unknown): MillraceError | undefined {
  if (!isMillraceError(error) || error.kind === 'invalid' || OWN_FAULTS.has(error.code)) return undefined;
  return error.code === 'ERR_MILLRACE_ABORTED' ? notTrimmed('was aborted while it waited', error) : error;
}

/** For a trim whose earlier append has no error that would suit the trim. */
export function notTrimmed(fate: string, cause?: unknown): MillraceError {
  const message = `nothing was trimmed, because an earlier append ${fate}: trim again once its records are stored`;
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { cause });
}
