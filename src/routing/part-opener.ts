/** Finds the stream of each part, creates the missing ones, and deals with the parts whose stream cannot take them. */
import { backoff } from '../base/backoff.ts';
import { sideBySide } from '../base/side-by-side.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { quote } from '../errors/quote.ts';
import { isOutage, RETRY_DEFAULT, retryIf } from '../object/retry.ts';
import type { StreamContext } from '../stream/context.ts';
import type { Opening } from '../stream/stream-options.ts';
import type { Stream } from '../stream/stream.ts';
import type { Routing } from './options.ts';
import type { OpenStream, Part, RoutedCall } from './routed-call.ts';

/** What routing needs of a store's open streams. `OpenStreams` in `src/store` documents each method. */
export interface RoutedStreams {
  current(name: string): OpenStream | undefined;
  opened(name: string): Stream | undefined;
  openWith(name: string, opening: Opening): Promise<Stream>;
  stateOf(streamId: number): OpenStream | undefined;
}

export interface OpenerHost {
  /** False once the call was refused or aborted. */
  isWaiting(call: RoutedCall): boolean;
  /** Lines of the call have become odd. */
  odd(call: RoutedCall, reason: string): void;
  refused(call: RoutedCall, error: unknown): void;
}

/** Streams that are created together share a write of the coordinator. */
const OPENINGS_AT_ONCE = 256;

export class PartOpener {
  readonly #context: StreamContext;
  readonly #streams: RoutedStreams;
  readonly #host: OpenerHost;

  constructor(context: StreamContext, streams: RoutedStreams, host: OpenerHost) {
    this.#context = context;
    this.#streams = streams;
    this.#host = host;
  }

  /** Gives each part its stream if that needs no opening, and returns whether all have one. */
  attach(call: RoutedCall): boolean {
    let isWhole = true;
    for (const part of call.parts.values()) {
      part.open = part.isStale ? undefined : this.#ready(part.name);
      isWhole &&= part.open !== undefined;
    }
    return isWhole;
  }

  /** Whether lines could enter the stream of that name at this moment. */
  readonly isReady = (name: string): boolean => this.takesAppends(this.#ready(name));

  /** As `attach`, but nothing can be opened any more, so the lines of the other streams become odd. */
  attachAtExit(call: RoutedCall): boolean {
    const lacksStream = (part: Part): boolean => !this.takesAppends((part.open = this.#opened(part.name)));
    const lacking = [...call.parts.values()].filter(lacksStream);
    if (lacking.some(({ name }) => name === call.routing.oddStream)) return false;
    if (lacking.length > 0) call.makeOdd(lacking);
    return ![...call.parts.values()].some(lacksStream);
  }

  /** Whether records can enter the stream at this moment. */
  takesAppends(open: OpenStream | undefined): boolean {
    if (open === undefined || open.handle.isDeleted || this.#context.order.isBlocked(open)) return false;
    return this.#heldError(open) === undefined;
  }

  /** Opens the streams of a round's calls. A part that becomes odd meanwhile may get its stream in the next round. */
  async openAll(calls: readonly RoutedCall[]): Promise<void> {
    for (const call of calls) {
      for (const part of call.parts.values()) {
        if (part.deletion === undefined) continue;
        if (await part.deletion) call.parts.delete(part.name);
        part.deletion = undefined;
      }
    }
    const wanted = new Map<string, { readonly call: RoutedCall; readonly part: Part }[]>();
    for (const call of calls) {
      if (this.#host.isWaiting(call)) this.#refuseHeld(call);
      if (this.#host.isWaiting(call) && !this.attach(call)) await this.#limit(call, wanted);
      for (const part of this.#host.isWaiting(call) ? call.parts.values() : [])
        if (part.open === undefined) wanted.getOrInsert(part.name, []).push({ call, part });
    }
    const failures = new Map<RoutedCall, { readonly error: unknown; readonly parts: Part[] }>();
    await sideBySide(
      [...wanted],
      async ([name, all]) => {
        const users = all.filter(({ call, part }) => this.#host.isWaiting(call) && part.deletion === undefined);
        try {
          const open = users[0] && (await this.open(name, users[0].call.routing));
          for (const { part } of users) Object.assign(part, { open, isStale: false });
        } catch (error) {
          for (const { call, part } of users) {
            if (!isMillraceError(error, 'ERR_MILLRACE_TOO_MANY_STREAMS')) this.#host.refused(call, error);
            else failures.getOrInsert(call, { error, parts: [] }).parts.push(part);
          }
        }
      },
      OPENINGS_AT_ONCE,
    );
    for (const [call, { error, parts }] of failures) this.#refuse(call, parts, error as MillraceError);
  }

  /** Opens or creates a stream. Returns `undefined` if it was deleted at once. */
  async open(name: string, { opening, oddStream }: Routing): Promise<OpenStream | undefined> {
    // The odd stream has lines of many streams, whose keys must not replace each other.
    const config = name === oddStream ? { ...opening.config, cleanup: 'delete' as const } : opening.config;
    const { streamId } = await this.#patiently(() => this.#streams.openWith(name, { ...opening, config }));
    return this.#streams.stateOf(streamId);
  }

  #refuseHeld(call: RoutedCall): void {
    let error: MillraceError | undefined;
    const held = [...call.parts.values()].filter(({ name }) => {
      const open = this.#opened(name);
      const refusal = open && this.#heldError(open);
      error ??= refusal;
      return refusal !== undefined;
    });
    if (error !== undefined) this.#refuse(call, held, error);
  }

  /** Refuses the parts beyond `maxNewStreams`. Streams that earlier calls have `wanted` do not count. */
  async #limit(call: RoutedCall, wanted: ReadonlyMap<string, unknown>): Promise<void> {
    const { maxNewStreams, oddStream } = call.routing;
    const unknown = [...call.parts.values()].filter(
      ({ name, open }) => open === undefined && name !== oddStream && !wanted.has(name),
    );
    if (unknown.length <= maxNewStreams) return;
    const existing = new Set<Part>();
    const lookUp = async (part: Part): Promise<void> => {
      if ((await this.#patiently(() => this.#context.coordinator.findStream(part.name))) !== undefined)
        existing.add(part);
    };
    await sideBySide(unknown, lookUp);
    const excess = unknown.filter((part) => !existing.has(part)).slice(maxNewStreams);
    if (excess[0] === undefined) return;
    const stream = excess[0].name;
    const message =
      `the lines would create ${maxNewStreams + excess.length} streams, such as ${quote(stream)}, but one call may ` +
      `create at most ${maxNewStreams}: check streamField, send fewer lines at once, or raise maxNewStreams`;
    const details = { stream, limit: maxNewStreams };
    this.#refuse(call, excess, new MillraceError('ERR_MILLRACE_TOO_MANY_STREAMS', message, { details }));
  }

  /** The lines of these parts become odd. If no stream takes them, the whole call is refused. */
  #refuse(call: RoutedCall, parts: readonly Part[], error: MillraceError): void {
    const { oddStream } = call.routing;
    if (oddStream === undefined || parts.some(({ name }) => name === oddStream)) this.#host.refused(call, error);
    else {
      call.makeOdd(parts);
      this.#host.odd(call, error.message);
    }
  }

  /** `ifNew` also applies to a stream that has never had a record, so such a stream has to be opened again. */
  #ready(name: string): OpenStream | undefined {
    const open = this.#streams.current(name);
    return open !== undefined && open.nextOffset + open.committedEnd > 0 ? open : undefined;
  }

  #opened(name: string): OpenStream | undefined {
    const handle = this.#streams.opened(name);
    return handle && this.#streams.stateOf(handle.streamId);
  }

  /** Returns the error for a stream that a producer holds. */
  #heldError({ streamId }: OpenStream): MillraceError | undefined {
    try {
      this.#context.laneFor(streamId);
      return undefined;
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_STREAM_HELD')) return error;
      throw error;
    }
  }

  /** Waits through an outage of the coordinator, as an append does, until the store closes. */
  #patiently<T>(operation: () => Promise<T>): Promise<T> {
    const { timers, closing } = this.#context;
    return retryIf(isOutage, Infinity, operation, async (failures, error) => {
      if (closing.aborted) throw error;
      const release = timers.hold();
      await timers.sleep(backoff(failures - 1, RETRY_DEFAULT.firstDelay, RETRY_DEFAULT.maxDelay), closing);
      release();
    });
  }
}
