/** Asks the coordinator for the publishers of a shared stream. In an outage, callers go by what they remember. */
import type { Clock } from '../base/clock.ts';
import type { SharedLookups } from '../coordinator/complete/shared-lookups.ts';
import type { Coordinator, PublisherMark } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { warn } from '../errors/warnings.ts';

/** Milliseconds that a duplicate waits for the coordinator, and for which later ones do not after a failure. */
const PATIENCE = 2_000;
const REST = 5_000;

export interface MarkLookupsHost {
  readonly coordinator: Pick<Coordinator, 'publisherMark'>;
  readonly lookups?: SharedLookups;
  readonly clock: Clock;
  /** Calls back after some milliseconds, unless cancelled. */
  readonly later: (milliseconds: number, callback: () => void) => () => void;
}

export class MarkLookups {
  readonly #streamId: number;
  readonly #host: MarkLookupsHost;
  /** When the last lookup failed, unless one has succeeded since. */
  #failedAt: number | undefined;

  constructor(streamId: number, host: MarkLookupsHost) {
    this.#streamId = streamId;
    this.#host = host;
  }

  /** Rejects only if the stream was deleted. */
  async ask(reference: string): Promise<PublisherMark | undefined> {
    const { coordinator, lookups } = this.#host;
    const look = (): Promise<PublisherMark | undefined> => coordinator.publisherMark(this.#streamId, reference);
    try {
      const mark = await (lookups?.share(`${this.#streamId} ${reference}`, look) ?? look());
      this.#failedAt = undefined;
      return mark;
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) throw error;
      if (!isMillraceError(error, 'ERR_MILLRACE_CLOSED')) this.#failed(reference, String(error));
      return undefined;
    }
  }

  /** As `ask`, with a limit on the wait. */
  confirm(reference: string): Promise<void> {
    const { clock, later } = this.#host;
    if (clock.monotonic() - (this.#failedAt ?? -Infinity) < REST) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const cancel = later(PATIENCE, () => {
        this.#failed(reference, `the coordinator did not answer within ${PATIENCE} ms`);
        resolve();
      });
      this.ask(reference)
        .finally(cancel)
        .then(() => resolve(), reject);
    });
  }

  #failed(reference: string, cause: string): void {
    const message = `the last id of publisher ${JSON.stringify(reference)} may be out of date: ${cause}`;
    if (this.#failedAt === undefined) warn('MILLRACE_UNCONFIRMED_ID', message);
    this.#failedAt = this.#host.clock.monotonic();
  }
}
