/**
 * Finds the packed chunks in which a read's `key` and `where` can match nothing, by their Bloom filters. Such a chunk
 * is *excluded*. A run's filters lie in its Bloom chunks, each of which takes one request. Of a Bloom chunk, only the
 * first offsets of the chunks that it excludes are kept.
 */
import { mayHold, termOfKey, termOfString } from '../codec/bloom-filter.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { visitBlooms } from '../segment/bloom-chunk.ts';
import { CHUNK_TYPE } from '../segment/chunk-format.ts';
import type { StoredChunk } from '../segment/chunk-reader.ts';
import { type ChunkIndex, type Excluded, type ScanPart, SPAN_CHUNKS_MAX } from './plan.ts';
import type { ReadFilter } from './read-filter.ts';

/** A longer list of strings is not tested, because most chunks would seem to hold one of them. */
const LIST_TERMS_MAX = 256;
/** The most offsets that a judge remembers, for a feed that comes back to the same runs with each window. */
const KEPT_OFFSETS_MAX: number = 2 ** 17;
/** Each remembered Bloom chunk counts as this many further offsets towards `KEPT_OFFSETS_MAX`. */
const KEPT_CHUNK_COST = 16;

const judges = new WeakMap<ReadFilter, BloomJudge | undefined>();

/** Returns the filter if it may skip chunks of the run, by their times or by their Bloom filters. */
export function skippingFilter(run: FoundRun, filter: ReadFilter | undefined): ReadFilter | undefined {
  const isTimely = run.records > 0 && filter?.covers(run) === true;
  return isTimely && (run.chunks === 1 || BloomJudge.of(filter) === undefined) ? undefined : filter;
}

export class BloomJudge {
  readonly #filter: ReadFilter;
  /** Lists of *terms*, which are hashes of keys or strings. A chunk with a match has at least one term of each list. */
  readonly #lists: readonly (readonly number[])[];
  /** What the latest Bloom chunks exclude, by the key of their object and their index. The oldest comes first. */
  readonly #kept = new Map<string, Excluded>();
  #keptOffsets = 0;

  private constructor(filter: ReadFilter, lists: readonly (readonly number[])[]) {
    this.#filter = filter;
    this.#lists = lists;
  }

  /** Returns the filter's judge, or `undefined` if Bloom filters can decide none of its conditions. */
  static of(filter: ReadFilter | undefined): BloomJudge | undefined {
    if (filter?.isByContent !== true) return undefined;
    return judges.getOrInsertComputed(filter, () => {
      const lists = filter.requiredStrings
        .filter((strings) => strings.length <= LIST_TERMS_MAX)
        .map((strings) => strings.map(termOfString))
        .filter((terms) => terms.every((term) => term !== undefined));
      if (filter.key !== undefined) lists.push([termOfKey(filter.key)]);
      return lists.length === 0 ? undefined : new BloomJudge(filter, lists);
    });
  }

  /** Returns what the Bloom chunks among `chunks`, which belong to one run, exclude. */
  excludedBy(chunks: readonly StoredChunk[]): Excluded {
    const excluded = new Set<number>();
    const judge = (firstOffset: number, bloom: Uint8Array): void => {
      if (!this.#mayMatch(bloom)) excluded.add(firstOffset);
    };
    for (const chunk of chunks) if (chunk.header.type === CHUNK_TYPE.blooms) visitBlooms(chunk, judge);
    return excluded;
  }

  /**
   * Divides a part into *stages*, in the order of reading. Each stage needs at most one Bloom chunk, which is read only
   * when the stage is asked for. Chunks outside the filter's times need no Bloom chunk.
   */
  async *stages(index: ChunkIndex, part: ScanPart): AsyncGenerator<ScanPart, undefined> {
    const { footer } = index.reader;
    const { run, reverse, filter, readBytes } = part;
    let [first, end] = index.covering(part);
    while (first < end) {
      let named: number | undefined;
      let count = 0;
      for (; count < Math.min(SPAN_CHUNKS_MAX, end - first); count += 1) {
        const chunk = reverse ? end - 1 - count : first + count;
        const own = footer.bloomChunkOf(chunk);
        if (own === undefined || own === named || !index.isNeeded(chunk, this.#filter)) continue;
        if (named !== undefined) break;
        named = own;
      }
      const span = reverse ? index.span(end - count, end) : index.span(first, first + count);
      if (reverse) end -= count;
      else first += count;
      const from = Math.max(part.from, span.firstOffset);
      const to = Math.min(part.to, span.nextOffset);
      const excluded = named === undefined ? undefined : await this.#read(index, named);
      if (from < to) yield { run, from, to, reverse, filter, readBytes, excluded };
    }
  }

  async #read({ reader }: ChunkIndex, index: number): Promise<Excluded> {
    const name = `${reader.objectKey}:${index}`;
    const known = this.#kept.get(name);
    if (known !== undefined) return known;
    // A blocking read uses a buffer that the whole thread shares. Nothing is awaited until the chunk has been judged.
    const chunk = reader.chunkNow(index, 0) ?? (await reader.chunk(index));
    const excluded = this.excludedBy([chunk]);
    this.#filter.passedBytes += chunk.bytes.length;
    // Concurrent scans may have read the same chunk.
    if (this.#kept.has(name)) return excluded;
    this.#kept.set(name, excluded);
    this.#keptOffsets += KEPT_CHUNK_COST + excluded.size;
    for (const [oldest, { size }] of this.#kept) {
      if (this.#keptOffsets <= KEPT_OFFSETS_MAX) break;
      this.#kept.delete(oldest);
      this.#keptOffsets -= KEPT_CHUNK_COST + size;
    }
    return excluded;
  }

  #mayMatch(bloom: Uint8Array): boolean {
    return this.#lists.every((terms) => terms.some((term) => mayHold(bloom, term)));
  }
}
