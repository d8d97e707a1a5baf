/**
 * Keeps overlapping requests of one publisher in order. A body arrives chunk by chunk: without this, a later request
 * could pass ids that are still on their way or were refused, and those would be answered as duplicates.
 */
import { onAbort } from '../../base/abort-listeners.ts';
import { systemClock } from '../../base/clock.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { Publisher } from '../../index.ts';

/** Bounds the memory of an outage; the oldest are forgotten first. */
const UNREPORTED_MAX = 4_096;

interface ActiveRequest {
  readonly firstId: number;
  /** An upper bound: the body may not have arrived. */
  readonly lastId: number;
  /** Wakes the requests that wait for its end. */
  readonly waiting: Set<() => void>;
  end(): void;
}

/** One request's place among those of its publisher. */
export interface PublisherTurn {
  /** Resolves when the request's ids cannot pass those of another active request. Rejects on `withdrawal`. */
  wait(publisher: Publisher, withdrawal: AbortSignal): Promise<void>;
  failed(error: unknown): void;
  /** The request sends no more ids. */
  end(): void;
}

type Report = (publisher: Publisher) => void;

export class PublisherOrder {
  readonly #active = new Map<string, Set<ActiveRequest>>();
  /** Requests that failed before they found their publisher: the next one that does tells it. */
  readonly #unreported = new Map<string, Report[]>();
  #unreportedCount = 0;

  /** Called as the headers of a request that spans at most `ids` ids arrive. */
  enter(stream: string, reference: string, firstId: number, ids: number): PublisherTurn {
    const key = JSON.stringify([stream, reference]);
    const active = this.#active.get(key) ?? new Set();
    let found: Publisher | undefined;
    const end = (): void => {
      if (active.delete(request) && active.size === 0) this.#active.delete(key);
      for (const wake of request.waiting) wake();
    };
    const lastId = firstId + ids - 1;
    const request = { firstId, lastId, end, waiting: new Set<() => void>() };
    this.#active.set(key, active.add(request));
    return {
      wait: async (publisher, withdrawal) => {
        for (let before = preceding(active, firstId); before !== undefined; before = preceding(active, firstId)) {
          if (await publisher.hasReached(firstId - 1)) break;
          if (active.has(before) && !withdrawal.aborted) await endOf(before, withdrawal);
          // Retryable, so that the requests behind it do not pass its ids.
          if (withdrawal.aborted)
            throw new MillraceError('ERR_MILLRACE_QUEUE_FULL', 'its sender gave up while it waited');
        }
        // A retry replaces the requests before it, which may have stalled: later ones wait for the retry instead.
        for (const other of active) {
          if (other === request) break;
          if (other.firstId > firstId) continue;
          // The retry may be shorter, and must not let the rest pass for duplicates.
          publisher.dropped([other.firstId, other.lastId]);
          other.end();
        }
        found = publisher;
        for (const report of this.#take(key)) report(publisher);
      },
      failed: (error) => {
        if (found === undefined) this.#keep(key, reportOf(request, error));
        else found.dropped([firstId, lastId]);
      },
      end,
    };
  }

  #keep(key: string, report: Report): void {
    const [oldest = key] = this.#unreported.keys();
    if (this.#unreportedCount >= UNREPORTED_MAX) {
      // A publisher's first refusals matter most: they hold the later ids back.
      if (this.#unreported.has(key)) return;
      this.#take(oldest);
    }
    this.#unreported.set(key, [...(this.#unreported.get(key) ?? []), report]);
    this.#unreportedCount += 1;
  }

  #take(key: string): Report[] {
    const reports = this.#unreported.get(key) ?? [];
    this.#unreported.delete(key);
    this.#unreportedCount -= reports.length;
    return reports;
  }
}

/** Resolves also when the request is withdrawn. */
function endOf({ waiting }: ActiveRequest, withdrawal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      waiting.delete(wake);
      forget();
      resolve();
    };
    const forget = onAbort(withdrawal, wake);
    waiting.add(wake);
  });
}

function reportOf({ firstId, lastId }: ActiveRequest, error: unknown): Report {
  const failedAt = systemClock.monotonic();
  return (publisher) => {
    publisher.refused([firstId], error, systemClock.monotonic() - failedAt);
    publisher.dropped([firstId, lastId]);
  };
}

/** The request with the highest first id below `firstId`. */
function preceding(requests: Iterable<ActiveRequest>, firstId: number): ActiveRequest | undefined {
  let found: ActiveRequest | undefined;
  for (const request of requests) {
    if (request.firstId < firstId && request.firstId >= (found?.firstId ?? 0)) found = request;
  }
  return found;
}
