/** Answers of server-sent events, for the followers of streams and of feeds. */
import { finishesWithin } from '../../base/bounded-wait.ts';
import { clearInterval, setInterval } from '../../base/event-loop.ts';
import { systemTimers } from '../../base/timers.ts';
import { flat } from '../../base/write-text.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { Exchange } from './exchange.ts';
import { HttpError, problemOf } from './problem.ts';

/** The milliseconds that a client waits before it connects again. */
export const RETRY = 'retry: 2000\n';
const EVENTS_MEDIA_TYPE = 'text/event-stream';
const HEARTBEAT = ': heartbeat\n\n';
/** How long a failure to read the first records may take to get a status of its own. */
const READ_WAIT = 20;

/** A reading whose first batch has been asked for. It keeps no batch that it has given. */
export class Begun<Batch> {
  /** Settles with the first batch. */
  readonly hasFirst: Promise<void>;
  readonly #batches: AsyncGenerator<Batch, undefined>;
  #first: Promise<IteratorResult<Batch, undefined>> | undefined;

  constructor(batches: AsyncGenerator<Batch, undefined>) {
    this.#batches = batches;
    this.#first = batches.next();
    this.hasFirst = this.#first.then(() => undefined);
  }

  /** Resolves with false at the end. A loop over the batches would keep its last one while it waits for the next. */
  async useNext(use: (batch: Batch) => Promise<void>): Promise<boolean> {
    const coming = this.#first ?? this.#batches.next();
    this.#first = undefined;
    const next = await coming;
    if (next.done === true) return false;
    await use(next.value);
    return true;
  }

  async end(): Promise<void> {
    await this.#batches.return(undefined);
  }
}

export function isEventSource({ request }: Exchange): boolean {
  return request.headers.accept?.includes(EVENTS_MEDIA_TYPE) === true;
}

export function checkRoomToFollow({ context: { metrics, settings, stopping } }: Exchange): void {
  if (!stopping.aborted && metrics.followers >= settings.maxFollowers) {
    throw new HttpError(
      429,
      'ERR_MILLRACE_TOO_MANY_REQUESTS',
      `too many followers: the limit of ${settings.maxFollowers} concurrent follow requests is reached`,
    );
  }
}

export function serverStopping(): MillraceError {
  return new MillraceError('ERR_MILLRACE_ABORTED', 'the server is stopping: connect again');
}

/** Answers with the error as an event after the `opening`, or throws it where it is to get its own status. */
export function refuse(exchange: Exchange, error: unknown, opening: () => string): void {
  // An `EventSource` gives up for good at any status but 200: it is told by an event what passes, and comes again.
  const { problem } = problemOf(error);
  const isEvent = isEventSource(exchange) && (problem.retryable || problem.status === 503);
  if (!isEvent || exchange.response.headersSent) throw error;
  exchange.send(200, EVENTS_MEDIA_TYPE, opening() + event('problem', problem));
  // The headers are sent: only the request metrics see this, and they count the refusal.
  exchange.response.statusCode = problem.status;
}

/** Sends the `opening`, then the events of each batch, until the reading ends. */
export async function sendEvents<Batch>(
  exchange: Exchange,
  reading: Begun<Batch>,
  opening: () => string,
  eventsOf: (batch: Batch) => Iterable<string>,
): Promise<void> {
  const { response, context } = exchange;
  await within(READ_WAIT, reading.hasFirst);
  if (!exchange.begin(EVENTS_MEDIA_TYPE, { 'x-accel-buffering': 'no' })) {
    await reading.end();
    return;
  }
  const heartbeat = setInterval(() => {
    if (!response.writableNeedDrain) response.write(flat(HEARTBEAT));
  }, context.settings.heartbeatInterval);
  const send = async (batch: Batch): Promise<void> => {
    for (const events of eventsOf(batch)) await exchange.write(events);
  };
  try {
    await exchange.write(opening());
    while (await reading.useNext(send));
    await exchange.write(event('end', {}));
  } catch (error) {
    // A server that stops ends the answer, and the client connects again.
    if (!isMillraceError(error)) throw error;
    if (error.code !== 'ERR_MILLRACE_ABORTED') await exchange.write(event('problem', problemOf(error).problem));
  } finally {
    clearInterval(heartbeat);
    await reading.end();
  }
  // A connection that is kept would hold up the stop, and lead the client back to this server.
  const { socket } = exchange.request;
  response.end(() => {
    if (context.stopping.aborted) socket.destroySoon();
  });
}

/** Waits for it, but no longer than this. Resolves to whether it came in time. */
export function within(milliseconds: number, awaited: Promise<unknown>): Promise<boolean> {
  return finishesWithin(awaited, milliseconds, systemTimers, { keepAlive: true });
}

export function event(name: string, data: object): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
}
