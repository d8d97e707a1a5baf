/**
 * Makes one listing of a server's pages. A page may be empty, unsorted or repeat keys, and a server may lack
 * continuation tokens or ignore them: no key is dropped, and a listing that cannot go on fails.
 */
import { flat } from '../../base/write-text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';

/** Where a page starts; the first has neither. */
export interface PageStart {
  readonly token?: string;
  readonly after?: string;
}

export interface Page<Entry> {
  readonly entries: readonly Entry[];
  readonly isTruncated: boolean;
  readonly token: string | undefined;
}

/**
 * A server that has sent so many keys in order is trusted to go on so, and its listing is not kept in memory. Of any
 * other, the whole listing is held and sorted.
 */
export const ORDER_PROOF_KEYS = 10_000;
/** Pages in a row without a new key. A versioned bucket sends many while it skips delete markers. */
const FRUITLESS_PAGES_MAX = 10_000;

export async function* joinPages<Entry extends { readonly key: string }>(
  fetchPage: (start: PageStart) => Promise<Page<Entry>>,
  place: string,
): AsyncGenerator<Entry> {
  const order = new KeyOrder<Entry>();
  const tokens = new Set<string>();
  let areTokensBroken = false;
  let start: PageStart = {};
  let after = '';
  let fruitless = 0;
  for (;;) {
    const { entries, isTruncated, token } = await fetchPage(start);
    fruitless = order.add(entries) ? 0 : fruitless + 1;
    if (!isTruncated) break;
    if (fruitless === FRUITLESS_PAGES_MAX) throw stuck(place);
    areTokensBroken ||= token !== undefined && tokens.has(token);
    if (token !== undefined && !areTokensBroken) {
      tokens.add(token);
      start = { token };
    } else {
      // Behind the last key of an unsorted listing there is not the rest of it.
      if (!order.isAscending || order.last === after) throw stuck(place);
      after = order.last;
      start = { after };
    }
    if (order.isProven) yield* order.take();
  }
  yield* order.take();
}

export function stuck(place: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_READ_FAILED',
    `listing ${place} does not advance: the server says that more follows, but not where`,
  );
}

/** Entries that wait until their order is known, each once. */
class KeyOrder<Entry extends { readonly key: string }> {
  isAscending = true;
  last = '';
  #held = new Map<string, Entry>();
  /** The next page may repeat some of them. */
  #taken = new Map<string, Entry>();

  get isProven(): boolean {
    return this.isAscending && this.#held.size >= ORDER_PROOF_KEYS;
  }

  /** Whether any of them is new. */
  add(entries: readonly Entry[]): boolean {
    const before = this.#held.size;
    for (const entry of entries) {
      const { key } = entry;
      if (this.#held.has(key) || this.#taken.has(key)) continue;
      // S3 sorts by UTF-8 bytes, which differs from the order of strings beyond U+FFFF.
      if (key < this.last && Buffer.compare(Buffer.from(flat(key)), Buffer.from(flat(this.last))) < 0)
        this.isAscending = false;
      this.last = key;
      this.#held.set(key, entry);
    }
    return this.#held.size > before;
  }

  take(): Entry[] {
    this.#taken = this.#held;
    this.#held = new Map();
    return [...this.#taken.values()].sort((left, right) => (left.key < right.key ? -1 : 1));
  }
}
