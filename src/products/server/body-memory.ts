/**
 * What requests keep of lines and records that have not arrived whole. Small ones go through; of large ones, so many at
 * once may grow as fit into a bound, and of huge ones so many as fit into another. The others wait, and their clients
 * with them. Whoever has the room of a huge one never needs more: so all of them come to an end.
 */
import { Semaphore } from '../../base/semaphore.ts';
import { KIB, LARGE_BODY_BYTES, MIB } from '../../limits/limits.ts';
import { memoryPlan } from '../../limits/memory-budget.ts';

/** What any request may keep: many times a usual record. */
const FREE_BYTES: number = 64 * KIB;
/** Of all large ones together, and of all huge ones. */
const TOGETHER_BYTES: number = 256 * MIB;

/** The room of one request. */
export interface BodyRoom {
  /** Resolves when the request may keep so many bytes, and take more; rejects with the reason of `withdrawal`. */
  hold(bytes: number): Promise<void>;
  release(): void;
}

export class BodyMemory {
  /** The places that a request needs once it keeps more than `freeBytes`, in the order in which it takes them. */
  readonly #sizes: readonly { readonly freeBytes: number; readonly places: Semaphore }[];

  constructor(maxLineBytes: number) {
    this.#sizes = [
      { freeBytes: FREE_BYTES, places: placesFor(Math.min(maxLineBytes, LARGE_BODY_BYTES)) },
      { freeBytes: LARGE_BODY_BYTES, places: placesFor(maxLineBytes) },
    ];
  }

  roomFor(client: { readonly withdrawal: AbortSignal }): BodyRoom {
    const taken = new Set<Semaphore>();
    return {
      hold: async (bytes) => {
        for (const { freeBytes, places } of this.#sizes) {
          if (bytes <= freeBytes) {
            if (taken.delete(places)) places.release();
          } else if (!taken.has(places)) {
            await places.enter(client.withdrawal);
            taken.add(places);
          }
        }
      },
      release: () => {
        for (const places of taken) places.release();
        taken.clear();
      },
    };
  }
}

function placesFor(placeBytes: number): Semaphore {
  return new Semaphore(Math.max(1, Math.floor(Math.min(TOGETHER_BYTES, memoryPlan().bodyBytes) / placeBytes)));
}
