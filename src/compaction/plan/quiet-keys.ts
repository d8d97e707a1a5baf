/**
 * Remembers that a check of many keyed streams found no job due, so that the check is not repeated until something
 * changes.
 */
import type { StreamParts } from '../view/stream-parts.ts';
import type { ObjectFacts } from '../view/view.ts';

export class QuietKeys {
  #parts = new WeakSet<StreamParts>();
  #objects = 0;
  #from = 0;
  #until = 0;

  /** Notes that, with exactly these objects, nothing is due from `now` up to `until`. */
  remember(objects: readonly ObjectFacts[], now: number, until: number): void {
    this.#parts = new WeakSet(objects.map(({ keyedParts }) => keyedParts));
    this.#objects = objects.length;
    this.#from = now;
    this.#until = until;
  }

  holds(objects: readonly ObjectFacts[], now: number): boolean {
    if (now < this.#from || now >= this.#until) this.#until = 0;
    if (this.#until === 0 || objects.length !== this.#objects) return false;
    return objects.every(({ keyedParts }) => this.#parts.has(keyedParts));
  }
}
