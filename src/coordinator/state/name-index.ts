/** Stream names in order, as a list of sorted pages: adding or removing one moves a page, not all names. */
import { assert } from '../../base/assert.ts';

/** A page that reaches twice as many is split. */
const PAGE_NAMES = 256;

export class NameIndex {
  /** None is empty. */
  readonly #pages: string[][] = [];

  constructor(sorted: readonly string[]) {
    for (let from = 0; from < sorted.length; from += PAGE_NAMES) {
      this.#pages.push(sorted.slice(from, from + PAGE_NAMES));
    }
  }

  add(name: string): void {
    const number = Math.min(this.#pageOf(name), this.#pages.length - 1);
    const page = this.#pages[number];
    if (page === undefined) {
      this.#pages.push([name]);
      return;
    }
    page.splice(placeOf(page, name), 0, name);
    if (page.length < 2 * PAGE_NAMES) return;
    this.#pages.splice(number, 1, page.slice(0, PAGE_NAMES), page.slice(PAGE_NAMES));
  }

  delete(name: string): void {
    const number = this.#pageOf(name);
    const page = this.#pages[number] ?? [];
    const place = placeOf(page, name);
    assert(page[place] === name, 'only a name that is there is removed');
    page.splice(place, 1);
    if (page.length === 0) this.#pages.splice(number, 1);
  }

  /** The names from `first` on, which need not be one. The index must not change meanwhile. */
  *from(first: string): Generator<string> {
    for (let number = this.#pageOf(first); number < this.#pages.length; number += 1) {
      const page = this.#pages[number] as string[];
      for (let place = placeOf(page, first); place < page.length; place += 1) yield page[place] as string;
    }
  }

  /** The first page that reaches `name`. */
  #pageOf(name: string): number {
    return firstReaching(this.#pages.length, (number) => (this.#pages[number] as string[]).at(-1) as string, name);
  }
}

function placeOf(page: readonly string[], name: string): number {
  return firstReaching(page.length, (place) => page[place] as string, name);
}

/** Of `count` ascending names, the index of the first that is not below `name`. */
function firstReaching(count: number, nameAt: (index: number) => string, name: string): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (nameAt(middle) < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
