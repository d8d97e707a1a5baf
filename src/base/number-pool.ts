/**
 * Many small arrays of numbers, outside the heap. A typed array costs the heap 200 bytes before its first element, and
 * a plain one 8 for each; a block of this pool is known by one small integer.
 */

const PAGE_BITS: number = 11;
const PAGE_NUMBERS: number = 2 ** PAGE_BITS;
const PAGE_MASK: number = PAGE_NUMBERS - 1;
const NO_PAGE: Float64Array = new Float64Array(0);

/** A block of capacity 0. */
export const NO_BLOCK: number = -1;

export class NumberPool {
  /** Each holds blocks of one capacity. A block of a page's size or more has a page to itself. */
  readonly #pages: Float64Array[] = [];
  readonly #capacities: number[] = [];
  readonly #freePages: number[] = [];
  /** By capacity. Each free block names the next in its first number. */
  readonly #firstFree: Map<number, number> = new Map();
  /** By capacity, in the newest page. A pool that lives for one transaction touches only the blocks that it uses. */
  readonly #firstUnused: Map<number, number> = new Map();
  #blocks: number = 0;

  /** Blocks in use. */
  get size(): number {
    return this.#blocks;
  }

  capacity(block: number): number {
    return block === NO_BLOCK ? 0 : (this.#capacities[block >>> PAGE_BITS] as number);
  }

  get(block: number, index: number): number {
    return (this.#pages[block >>> PAGE_BITS] as Float64Array)[(block & PAGE_MASK) + index] as number;
  }

  set(block: number, index: number, value: number): void {
    (this.#pages[block >>> PAGE_BITS] as Float64Array)[(block & PAGE_MASK) + index] = value;
  }

  /** As an array's. */
  copyWithin(block: number, target: number, from: number, to: number): void {
    const base = block & PAGE_MASK;
    if (from < to) this.#pages[block >>> PAGE_BITS]?.copyWithin(base + target, base + from, base + to);
  }

  /** Swaps the block for one of `capacity` or more, which begins with its numbers in [`from`, `to`). */
  resize(block: number, from: number, to: number, capacity: number): number {
    const next = capacity === 0 ? NO_BLOCK : this.#allocate(1 << (32 - Math.clz32(capacity - 1)));
    if (from < to) {
      const source = this.#pages[block >>> PAGE_BITS] as Float64Array;
      const target = this.#pages[next >>> PAGE_BITS] as Float64Array;
      for (let at = (block & PAGE_MASK) + from, index = 0; index < to - from; index += 1) {
        target[(next & PAGE_MASK) + index] = source[at + index] as number;
      }
    }
    if (block !== NO_BLOCK) this.#free(block);
    return next;
  }

  #allocate(capacity: number): number {
    this.#blocks += 1;
    const free = this.#firstFree.get(capacity) ?? NO_BLOCK;
    if (free !== NO_BLOCK) {
      this.#firstFree.set(capacity, this.get(free, 0) | 0);
      return free;
    }
    const block = this.#firstUnused.get(capacity) ?? this.#addPage(capacity);
    if (((block + capacity) & PAGE_MASK) === 0) this.#firstUnused.delete(capacity);
    else this.#firstUnused.set(capacity, block + capacity);
    return block;
  }

  #addPage(capacity: number): number {
    const page = this.#freePages.pop() ?? this.#pages.length;
    this.#pages[page] = new Float64Array(Math.max(capacity, PAGE_NUMBERS));
    this.#capacities[page] = capacity;
    return page << PAGE_BITS;
  }

  #free(block: number): void {
    this.#blocks -= 1;
    const capacity = this.capacity(block);
    if (this.#blocks === 0) {
      this.#pages.length = this.#capacities.length = this.#freePages.length = 0;
      this.#firstFree.clear();
      this.#firstUnused.clear();
    } else if (capacity < PAGE_NUMBERS) {
      this.#offer(block, capacity);
    } else {
      this.#pages[block >>> PAGE_BITS] = NO_PAGE;
      this.#freePages.push(block >>> PAGE_BITS);
    }
  }

  #offer(block: number, capacity: number): void {
    this.set(block, 0, this.#firstFree.get(capacity) ?? NO_BLOCK);
    this.#firstFree.set(capacity, block | 0);
  }
}
