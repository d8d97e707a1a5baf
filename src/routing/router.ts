/**
 * Lines choose their streams by a field, as when a log service keeps a stream for each tenant. A body of a hundred
 * lines may then have fifty streams, so the usual call makes no string or promise for a line or a stream. But a stream
 * may also have to be created, which takes time, or may have been deleted, even by another process.
 *
 * A *call* (`routed-call.ts`) is the staged lines of one `store.appendLines`, or of one write of a *destination*, the
 * writable for loggers (`destination.ts`). Its *parts* are its records for each stream. A line is *odd* if it is
 * invalid, or if its stream cannot take it. Such lines go to the *odd stream*, and without one they refuse the call.
 *
 * A call goes like this:
 * 1. Its lines are checked and staged before it returns, except for the server's long bodies (`PAUSES`).
 * 2. If no call waits and all of its streams are open, its parts are placed in the lane at once. But while the WAL
 *    writes an earlier call, such calls *gather* into one, which is placed when that write has ended. Their
 *    streams then share frames.
 * 3. Otherwise it waits for a *round*, which opens the streams of all waiting calls together (`part-opener.ts`), and
 *    then places the calls in order.
 * 4. With a WAL, the call is answered when its last part is durable. Without one, the commit may find that a stream
 *    was deleted. That part then waits for another round, which creates the stream again.
 *
 * Invariants:
 * - Each stream gets its records in the order of the calls. So no part goes to a stream that was created again while
 *   an earlier part for its predecessor awaits its commit.
 * - No part of a call is placed before all of its streams are known to take their records.
 * - `deleteStream` also removes the lines of earlier calls that still wait, which must not bring the stream back.
 * - A deletion, a flush, the close and every call that cannot join first place what has gathered.
 * - While calls wait, the router holds a place in the store's `CallOrder`, so `flush` and `close` wait for them.
 */
import type { Lane } from '../append/lane.ts';
import { onAbort } from '../base/abort-listeners.ts';
import { required } from '../base/assert.ts';
import { setImmediate } from '../base/event-loop.ts';
import { aborted, throwIfAborted, unlessAborted } from '../errors/aborted.ts';
import { checkSignal } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { quote } from '../errors/quote.ts';
import { warn } from '../errors/warnings.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { ValueInput } from '../record/record-input.ts';
import { snapshotValue } from '../record/record-snapshot.ts';
import type { StreamContext } from '../stream/context.ts';
import { PAUSES } from '../text/field-lines.ts';
import { type AppendLinesOptions, CallOptions, type Routing } from './options.ts';
import { PartOpener, type RoutedStreams } from './part-opener.ts';
import { type AppendedLines, type OpenStream, type Part, RoutedCall } from './routed-call.ts';

/** A call that waits for a round, or for its commit in a store without a WAL. */
interface Unfinished extends Omit<PromiseWithResolvers<unknown>, 'promise'> {
  /** Whether its parts await their commit. */
  isPlaced: boolean;
}

/** Calls that have become one. */
interface Gathered extends PromiseWithResolvers<unknown> {
  readonly call: RoutedCall;
}

/** Gathered calls are placed at this size without waiting any longer. */
const GATHERED_BYTES_MAX: number = MIB;

/** The kernel stages so much in 30 µs, but lines with unusual times take a thousand times as long. */
const SLICE_BYTES: number = 32 * KIB;
const NEWLINE = 10;

/** A destination, which may have lines that it has not made a call of yet. */
export interface LineBuffer {
  appendBuffered(): void;
  storeClosing(): void;
}

export class LineRouter {
  readonly context: StreamContext;
  readonly buffers: Set<LineBuffer> = new Set();
  readonly #opener: PartOpener;
  readonly #options = new CallOptions();
  /** In the order in which they were made. */
  readonly #calls = new Map<RoutedCall, Unfinished>();
  /** By name, the last part that awaits its commit. */
  readonly #uncommitted = new Map<string, Part>();
  /** One for each call that awaits its commit, even if it was aborted. They never reject. */
  readonly #commits = new Set<Promise<void>>();
  /** The odd streams that have had their warning. */
  readonly #warned = new Set<string>();
  #gathered: Gathered | undefined;
  /** The last call that was placed at once, until the WAL has written it. */
  #writing: Promise<unknown> | undefined;
  #isInRounds = false;
  /** Whether a part may have gone to a deleted stream. Nothing is then placed until all commits are known. */
  #awaitsCommits = false;

  constructor(context: StreamContext, streams: RoutedStreams) {
    this.context = context;
    this.#opener = new PartOpener(context, streams, {
      isWaiting: (call) => this.#calls.has(call),
      odd: (call, reason) => this.#warn(call.routing, reason),
      refused: (call, error) => this.#end(call)?.reject(error),
    });
  }

  /** `store.appendLines`, which may throw. */
  appendLines(chunk: NonNullable<ValueInput>, options: AppendLinesOptions): Promise<AppendedLines> {
    const routing = this.#options.routingOf(options, this.context.writer().maxRecordBytes);
    const { signal } = options;
    checkSignal(signal);
    throwIfAborted(signal);
    const text = snapshotValue(chunk);
    const appended =
      PAUSES in options && typeof text !== 'string' && text.length > 2 * SLICE_BYTES
        ? this.#appendInSlices(new RoutedCall(routing, signal), text)
        : (this.#gather(routing, text) ?? this.#appendAlone(new RoutedCall(routing, signal), text));
    return signal === undefined ? appended : unlessAborted(signal, () => appended);
  }

  async #appendInSlices(call: RoutedCall, bytes: Uint8Array): Promise<AppendedLines> {
    for (let start = 0, end; start < bytes.length; start = end) {
      end = bytes.indexOf(NEWLINE, start + SLICE_BYTES) + 1 || bytes.length;
      this.stage(call, bytes.subarray(start, end), undefined, call.nextLine);
      await new Promise<void>((resolve) => setImmediate(resolve));
      throwIfAborted(call.signal);
      this.context.check();
    }
    return this.submit(call);
  }

  #appendAlone(call: RoutedCall, chunk: Uint8Array | string): Promise<AppendedLines> {
    try {
      this.stage(call, chunk);
    } catch (error) {
      call.records.release();
      throw error;
    }
    return this.submit(call);
  }

  /** Returns `undefined` if the lines cannot gather, because they are many or could not be placed at once. */
  #gather(routing: Routing, chunk: Uint8Array | string): Promise<AppendedLines> | undefined {
    if (this.#writing === undefined || this.#isInRounds || this.context.writer().hasQueue) return undefined;
    // A chunk of the wrong type is refused as it is staged.
    if (((chunk as typeof chunk | null)?.length ?? 0) >= GATHERED_BYTES_MAX) return undefined;
    if (this.#gathered?.call.routing !== routing) this.#placeGathered();
    if (this.#isInRounds) return undefined;
    const { call, promise } = (this.#gathered ??= newGathered(routing));
    const before = call.appended;
    try {
      if (!this.stage(call, chunk, this.#opener.isReady)) return undefined;
      const { records, oddRecords } = call.appended;
      const appended = { records: records - before.records, oddRecords: oddRecords - before.oddRecords };
      return promise.then(() => appended);
    } finally {
      if (call.records.bytes >= GATHERED_BYTES_MAX) this.#placeGathered();
    }
  }

  #placeGathered(): void {
    const gathered = this.#gathered;
    if (gathered === undefined) return;
    this.#gathered = undefined;
    try {
      gathered.resolve(this.submit(gathered.call));
    } catch (error) {
      gathered.reject(error);
    }
  }

  /** As `RoutedCall.add`, but warns of the first odd line, because a wrong option can make all lines odd. */
  stage(
    call: RoutedCall,
    chunk: Uint8Array | string,
    isAllowed?: (name: string) => boolean,
    firstLine?: number,
  ): boolean {
    const { routing, oddRecords } = call;
    if (!call.add(chunk, isAllowed, firstLine)) return false;
    if (call.oddRecords === oddRecords || this.#warned.has(routing.oddStream ?? '')) return true;
    const naming = { ...required(routing.lines.naming, 'routed lines name streams'), takesOdd: false };
    const strict = new RoutedCall({ ...routing, lines: { ...routing.lines, naming, isQuiet: false } });
    try {
      strict.add(chunk);
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      this.#warn(routing, error.message.replace(/^line \d+: /, ''));
    }
    return true;
  }

  /** Resolves when the lines of the call are durable. Throws if the store takes no appends. */
  submit(call: RoutedCall): Promise<AppendedLines> {
    this.#placeGathered();
    this.context.check();
    const lane = this.context.writer();
    if (lane.failure !== undefined) throw lane.failure;
    const isReady = !this.#isInRounds && this.#opener.attach(call) && this.#isPlaceable(call);
    if (isReady && lane.sealer.hasWal && !lane.hasQueue) {
      const durable = place(lane, call);
      if (!call.isHeld) call.records.release();
      const { appended } = call;
      const written = (): void => {
        if (this.#writing !== durable) return;
        this.#writing = undefined;
        this.#placeGathered();
      };
      (this.#writing = durable).then(written, written);
      return durable.then(() => appended);
    }
    call.shrink();
    const { promise, resolve, reject } = Promise.withResolvers();
    this.#calls.set(call, { resolve, reject, isPlaced: false });
    if (isReady) this.#place(call);
    else void this.#runRounds();
    const { signal } = call;
    const forget = signal && onAbort(signal, () => this.#end(call)?.reject(aborted(signal)));
    return promise.finally(forget).then(() => call.appended);
  }

  /** Opens the odd stream, and creates it if there is none. */
  openOdd(routing: Routing): Promise<OpenStream | undefined> {
    return this.#opener.open(required(routing.oddStream, 'a destination has an odd stream'), routing);
  }

  /** Submits gathered calls and the lines in destinations, so that a later call of any kind follows them. */
  appendBuffered(): void {
    this.#placeGathered();
    for (const buffer of this.buffers) buffer.appendBuffered();
  }

  /** Called first when the store closes. */
  closing(): void {
    this.#placeGathered();
    for (const buffer of this.buffers) buffer.storeClosing();
  }

  /** Calls `remove`, which deletes the stream. It counts as deleted if only lines that waited would have created it. */
  async deleteStream(name: string, remove: () => Promise<boolean>): Promise<boolean> {
    this.appendBuffered();
    const parts = [...this.#calls.keys()].flatMap((call) => call.parts.get(name) ?? []);
    const deletion = remove();
    const succeeded = deletion.then(
      () => true,
      () => false,
    );
    for (const part of parts) part.deletion = succeeded;
    return (await deletion) || parts.length > 0;
  }

  /**
   * For a process that exits, and cannot open streams any more: places the waiting calls that have this `routing`,
   * and makes the lines of unopened streams odd. Returns false if a call had to be left out.
   */
  placeAtExit(routing: Routing): boolean {
    for (const [call, { isPlaced }] of this.#calls) {
      if (call.routing !== routing || isPlaced) continue;
      for (const part of call.parts.values()) if (part.deletion !== undefined) call.parts.delete(part.name);
      if (!this.#opener.attachAtExit(call)) return false;
      this.#place(call);
    }
    return true;
  }

  async #runRounds(): Promise<void> {
    if (this.#isInRounds) return;
    this.#isInRounds = true;
    const release = this.context.order.block(this);
    for (;;) {
      if (this.#awaitsCommits) await Promise.all(this.#commits);
      this.#awaitsCommits = false;
      const calls = [...this.#calls].flatMap(([call, { isPlaced }]) => (isPlaced ? [] : call));
      if (calls.length === 0) break;
      await this.#round(calls).catch((error: unknown) => {
        for (const call of calls) if (this.#calls.get(call)?.isPlaced === false) this.#end(call)?.reject(error);
      });
    }
    this.#isInRounds = false;
    release();
  }

  /** Places the calls up to the first one for which something has changed since its streams were opened. */
  async #round(calls: readonly RoutedCall[]): Promise<void> {
    const { order } = this.context;
    await this.#opener.openAll(calls);
    for (const call of calls) {
      const tryPlace = (): boolean => {
        if (!this.#calls.has(call)) return true;
        if (!this.#isPlaceable(call)) return false;
        this.#place(call);
        return true;
      };
      const streams = [...call.parts.values()].flatMap(({ open }) => open ?? []);
      const isBlocked = streams.some((stream) => order.isBlocked(stream));
      if (!(isBlocked ? await order.run(streams, async () => tryPlace()) : tryPlace())) return;
    }
  }

  #isPlaceable(call: RoutedCall): boolean {
    for (const part of call.parts.values()) {
      if (part.deletion !== undefined || !this.#opener.takesAppends(part.open)) return false;
      const earlier = this.#uncommitted.size === 0 ? undefined : this.#uncommitted.get(part.name);
      if (earlier !== undefined && earlier.open !== part.open) this.#awaitsCommits = true;
    }
    return !this.#awaitsCommits;
  }

  /** Places an unfinished call. */
  #place(call: RoutedCall): void {
    const lane = this.context.writer();
    const unfinished = required(this.#calls.get(call), 'the call is unfinished');
    if (lane.failure !== undefined) this.#end(call)?.reject(lane.failure);
    else if (lane.sealer.hasWal) {
      unfinished.resolve(place(lane, call));
      this.#end(call);
    } else {
      call.locate();
      const commits = Array.from(call.parts.values(), (part) => this.#commit(lane, call, part));
      const commit = Promise.all(commits).then(() => {
        this.#commits.delete(commit);
        unfinished.isPlaced = false;
        if (call.parts.size === 0) this.#end(call)?.resolve(undefined);
      });
      this.#commits.add(commit);
      unfinished.isPlaced = true;
    }
  }

  /** Appends a part in a store without a WAL. The part stays in its call if the commit finds its stream deleted. */
  async #commit(lane: Lane, call: RoutedCall, part: Part): Promise<void> {
    this.#uncommitted.set(part.name, part);
    try {
      await lane.appendMany(part.open as OpenStream, part, undefined, undefined, call.signal);
      call.parts.delete(part.name);
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) return this.#end(call)?.reject(error);
      part.isStale = true;
      this.#awaitsCommits = true;
      void this.#runRounds();
    } finally {
      if (this.#uncommitted.get(part.name) === part) this.#uncommitted.delete(part.name);
    }
  }

  #end(call: RoutedCall): Unfinished | undefined {
    const unfinished = this.#calls.get(call);
    this.#calls.delete(call);
    return unfinished;
  }

  #warn({ oddStream = '' }: Routing, reason: string): void {
    if (this.#warned.has(oddStream)) return;
    this.#warned.add(oddStream);
    warn('MILLRACE_ODD_LINE', `a line went to the stream ${quote(oddStream)}, as will further odd ones: ${reason}`);
  }
}

function newGathered(routing: Routing): Gathered {
  const { promise, resolve, reject } = Promise.withResolvers();
  // Nobody waits for it if its only call was refused.
  promise.catch(() => undefined);
  return { promise, resolve, reject, call: new RoutedCall(routing) };
}

/** Places the parts of a call in a lane with a WAL, and resolves when they are durable. */
function place(lane: Lane, call: RoutedCall): Promise<unknown> {
  let queued: Promise<unknown>[] | undefined;
  call.locate();
  for (const part of call.parts.values()) {
    const placed = lane.placeMany(part.open as OpenStream, part, undefined, undefined, call.signal);
    if (typeof placed !== 'number') (queued ??= []).push(placed);
  }
  const durable = lane.barrier();
  return queued === undefined ? durable : Promise.all([...queued, durable]);
}
