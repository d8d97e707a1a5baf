/**
 * Keeps overlapping requests of one publisher in order. A body arrives chunk by chunk: without this, a later request
 * could pass ids that are still on their way or were refused, and those would be answered as duplicates.
 */
import { isMillraceError } from '../errors/millrace-error.ts';
import type { Publisher } from '../stream/publisher.ts';

/** Bounds the memory of an outage; the earliest refusals are kept. */
const UNREPORTED_MAX = 65_536;

interface Refusal {
  readonly publishingId: number;
  readonly error: unknown;
}

interface ActiveRequest {
  readonly firstId: number;
  readonly ended: Promise<void>;
}

/** One request's place among those of its publisher. */
export interface PublisherTurn {
  /** Resolves when the request's ids cannot pass those of another active request. */
  wait(publisher: Publisher): Promise<void>;
  /** The request failed before it found its stream: the next one that does tells the publisher. */
  refused(error: unknown): void;
  /** The request sends no more ids. */
  end(): void;
}

export class PublisherOrder {
  readonly #active = new Map<string, Set<ActiveRequest>>();
  readonly #unreported = new Map<string, Refusal[]>();
  #unreportedCount = 0;

  /** Called as the request's headers arrive. */
  enter(stream: string, reference: string, firstId: number): PublisherTurn {
    const key = JSON.stringify([stream, reference]);
    const active = this.#active.get(key) ?? new Set();
    let end: () => void;
    const request = { firstId, ended: new Promise<void>((resolve) => (end = resolve)) };
    this.#active.set(key, active.add(request));
    return {
      wait: async (publisher) => {
        for (let before = preceding(active, firstId); before !== undefined; before = preceding(active, firstId)) {
          // A retry that leaves no gap does not wait for the stalled request that it replaces.
          if (firstId <= ((await publisher.lastPublishingId()) ?? -1) + 1) break;
          await before.ended;
        }
        this.#report(key, publisher);
      },
      refused: (error) => {
        if (!isMillraceError(error) || !error.retryable || this.#unreportedCount >= UNREPORTED_MAX) return;
        const refusals = this.#unreported.get(key) ?? [];
        refusals.push({ publishingId: firstId, error });
        this.#unreported.set(key, refusals);
        this.#unreportedCount += 1;
      },
      end: () => {
        if (active.delete(request) && active.size === 0) this.#active.delete(key);
        end();
      },
    };
  }

  #report(key: string, publisher: Publisher): void {
    const refusals = this.#unreported.get(key) ?? [];
    this.#unreported.delete(key);
    this.#unreportedCount -= refusals.length;
    for (const { publishingId, error } of refusals) publisher.refused([publishingId], error);
  }
}

/** The request with the highest first id below `firstId`. */
function preceding(requests: Iterable<ActiveRequest>, firstId: number): ActiveRequest | undefined {
  let found: ActiveRequest | undefined;
  for (const request of requests) {
    if (request.firstId < firstId && request.firstId >= (found?.firstId ?? 0)) found = request;
  }
  return found;
}
