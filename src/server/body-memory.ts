/**
 * What requests keep of lines and records that have not arrived whole. Small ones go through; of large ones, so many at
 * once may grow as fit into a bound, and of huge ones so many as fit into another. The others wait, and their clients
 * with them. Whoever has the room of a huge one never needs more: so all of them come to an end.
 */
import { KIB, LARGE_BODY_BYTES, MIB } from '../limits/limits.ts';

/** What any request may keep: many times a usual record. */
const FREE_BYTES: number = 64 * KIB;
/** Of all large ones together, and of all huge ones. */
const TOGETHER_BYTES: number = 256 * MIB;

/** The room of one request. */
export interface BodyRoom {
  /** Resolves when the request may keep so many bytes, and take more; rejects with the reason of `gone`. */
  hold(bytes: number): Promise<void>;
  release(): void;
}

export class BodyMemory {
  /** The places that a request needs once it keeps more than `freeBytes`, in the order in which it takes them. */
  readonly #sizes: readonly { readonly freeBytes: number; readonly places: Places }[];

  constructor(maxLineBytes: number) {
    this.#sizes = [
      { freeBytes: FREE_BYTES, places: new Places(Math.min(maxLineBytes, LARGE_BODY_BYTES)) },
      { freeBytes: LARGE_BODY_BYTES, places: new Places(maxLineBytes) },
    ];
  }

  /** `client.gone` is read only for a large body: a signal and its reason cost a tenth of a small request. */
  claim(client: { readonly gone: AbortSignal }): BodyRoom {
    const taken = new Set<Places>();
    return {
      hold: async (bytes) => {
        for (const { freeBytes, places } of this.#sizes) {
          if (bytes <= freeBytes) {
            if (taken.delete(places)) places.leave();
          } else if (!taken.has(places)) {
            await places.enter(client.gone);
            taken.add(places);
          }
        }
      },
      release: () => {
        for (const places of taken) places.leave();
        taken.clear();
      },
    };
  }
}

class Places {
  #places: number;
  /** Those who wait for a place, in order. */
  readonly #queue: (() => void)[] = [];

  constructor(placeBytes: number) {
    this.#places = Math.max(1, Math.floor(TOGETHER_BYTES / placeBytes));
  }

  enter(gone: AbortSignal): Promise<void> {
    gone.throwIfAborted();
    if (this.#places > 0) {
      this.#places -= 1;
      return Promise.resolve();
    }
    return new Promise((resolve, reject) => {
      const enter = (): void => {
        gone.removeEventListener('abort', give);
        resolve();
      };
      const give = (): void => {
        this.#queue.splice(this.#queue.indexOf(enter), 1);
        reject(gone.reason as Error);
      };
      this.#queue.push(enter);
      gone.addEventListener('abort', give, { once: true });
    });
  }

  /** The place goes to the one who has waited longest. */
  leave(): void {
    const next = this.#queue.shift();
    if (next === undefined) this.#places += 1;
    else next();
  }
}
