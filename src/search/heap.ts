/** A binary heap: a collection that gives its items in order, while more are added. */
export class Heap<Item> {
  #items: Item[] = [];
  readonly #compare: (left: Item, right: Item) => number;

  constructor(compare: (left: Item, right: Item) => number) {
    this.#compare = compare;
  }

  get first(): Item | undefined {
    return this.#items[0];
  }

  /** Up to `count` items from the top of the heap. They tend to come early, but need not be the first ones. */
  leading(count: number): Item[] {
    return this.#items.slice(0, count);
  }

  add(item: Item): void {
    const items = this.#items;
    let at = items.length;
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      if (this.#compare(items[parent] as Item, item) <= 0) break;
      items[at] = items[parent] as Item;
      at = parent;
    }
    items[at] = item;
  }

  removeFirst(): void {
    const last = this.#items.pop() as Item;
    if (this.#items.length > 0) this.replaceFirst(last);
  }

  /** `item` may be the first item itself, after a change that has moved it in the order. */
  replaceFirst(item: Item): void {
    const items = this.#items;
    let at = 0;
    for (let child = 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && this.#compare(items[child + 1] as Item, items[child] as Item) < 0) child += 1;
      if (this.#compare(item, items[child] as Item) <= 0) break;
      items[at] = items[child] as Item;
      at = child;
    }
    items[at] = item;
  }

  /** Empties the heap, and returns its items in no particular order. */
  drain(): Item[] {
    const items = this.#items;
    this.#items = [];
    return items;
  }
}
