/**
 * Reads the chunks that `plan.ts` chooses, verifies them and decodes them into batches. Of what it reads, it caches
 * only footers. A *span* is a sequence of consecutive chunks, and a *step* is a span that a scan either reads with one
 * request or skips. A *short* run has a single small chunk.
 *
 * A stream of a diskless store has a run for every commit until they are merged, and in a bucket each run costs a round
 * trip. So a read from a bucket fetches its next runs concurrently (`Prefetch`).
 */
import { youngBuffers } from '../base/garbage-limit.ts';
import { lru } from '../base/lru.ts';
import { SpareMemory } from '../base/spare-memory.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { ObjectStore } from '../object/object-store.ts';
import { type BatchOrigin, RecordBatch } from '../record/record-batch.ts';
import type { BatchMemory } from '../record/record-index.ts';
import type { Mutable } from '../record/run-columns.ts';
import { chunkBody, ownChunkBody, type StoredChunk } from '../segment/chunk-reader.ts';
import { chunksIn, type RunChunks, streamChunks } from '../segment/chunk-stream.ts';
import type { SegmentFooter } from '../segment/footer.ts';
import { objectKeyHash, SEGMENT_HEADER_BYTES } from '../segment/format.ts';
import { parseSegmentHeader } from '../segment/header.ts';
import { SegmentReader } from '../segment/reader.ts';
import { readRange, type SegmentSource } from '../segment/source.ts';
import { BloomJudge, skippingFilter } from './bloom-judge.ts';
import {
  type ByteRange,
  ChunkIndex,
  type ChunkSpan,
  isShort,
  isSmall,
  isStreamed,
  isUnwanted,
  mayMatch,
  needsIndex,
  type Place,
  REQUEST_BYTES_MAX,
  type RunPart,
  runsAhead,
  type ScanPart,
  SHORT_READ_BYTES,
  type WantedRecords,
  wholeSpan,
} from './plan.ts';
import type { Soon } from './steps.ts';
import type { ReadFilter } from './read-filter.ts';

/** A reader of a bucket fetches at most this many runs, and this many bytes, ahead of where it is. */
export const WINDOW_RUNS = 32;
export const WINDOW_BYTES: number = 4 * MIB;
/** The most runs that all readers of a store fetch ahead at once. Beyond that, each reads only the run it is in. */
export const FETCHES_MAX = 128;
/**
 * Once a backward scan without a filter has taken this many bytes, it sends each request while the previous one is
 * consumed.
 */
const READ_AHEAD_FROM: number = 256 * KIB;
/**
 * Skipping a run unread takes time too, so it counts as reading this many bytes that did not match. The caller of a
 * filtered read may stop it when that count, `ReadFilter.passedBytes`, grows too large.
 */
const RUN_COST: number = KIB;
const FOOTERS_MAX = 64;
const KEY_HASHES_MAX = 4_096;

/** The buffer that every blocking read of a short run in this thread reads into. */
let shortRunMemory: ArrayBuffer | undefined;

type Scan = ScanPart & { readonly memory: BatchMemory | undefined };
type Step = readonly [span: ChunkSpan, isRead: boolean];
type StartedStep = readonly [span: ChunkSpan, chunks: Promise<Iterable<StoredChunk>> | undefined];

interface ScanOptions {
  /** The scan reads only offsets below this one, and none from the run's `endOffset` on. */
  readonly to?: number;
  /** If true, the last chunk comes first. Each batch is still in forward order. */
  readonly reverse?: boolean;
  /**
   * The scan skips the chunks that lie outside the filter's range of timestamps, or whose Bloom filters show that they
   * have no match, and yields an empty batch to say how far it has skipped. It yields other chunks whole: the caller
   * must filter their records.
   */
  readonly filter?: ReadFilter | undefined;
  /** If given, batches are decoded into these buffers, so each is valid only until the next one is asked for. */
  readonly memory?: BatchMemory | undefined;
  /**
   * The size of a request, by default and at most 1 MiB. Backwards, requests grow from this size, by default from one
   * chunk. The scan ignores it if it reads the run whole, or if `filter` may skip chunks of the run.
   */
  readonly readBytes?: number;
  readonly prefetch?: Prefetch | undefined;
}

export class Fetcher {
  readonly place: Place;
  readonly #objects: ObjectStore;
  readonly #storeId: Uint8Array;
  readonly #readMemory = new SpareMemory();
  readonly #readers = lru<string, SegmentReader | Promise<SegmentReader>>(FOOTERS_MAX);
  readonly #keyHashes = lru<string, bigint>(KEY_HASHES_MAX);
  /**
   * The fetches of whole runs that are in progress. Several readers may share the bytes of one, so no reader may change
   * them or hand them to its caller.
   */
  readonly #underWay = new Map<string, Promise<Uint8Array>>();

  constructor(objects: ObjectStore, storeId: Uint8Array, place: Place) {
    this.place = place;
    this.#objects = objects;
    this.#storeId = storeId;
  }

  /**
   * The batches with the run's records from `from` on, one for each chunk that is decoded. With a filter, empty batches
   * stand for what was skipped.
   */
  scan(run: FoundRun, from: number, options: ScanOptions = {}): AsyncGenerator<RecordBatch> {
    const part = partOf(run, from, options);
    return this.#scan(part, options.prefetch?.take(run, part.readBytes));
  }

  /**
   * Prepares to fetch `runs` ahead of a reader. Returns `undefined` for a single run, or if objects are in a directory.
   */
  prefetch(runs: readonly FoundRun[], wanted: WantedRecords): Prefetch | undefined {
    if (this.place === 'directory' || runs.length <= 1) return undefined;
    return new Prefetch(runsAhead(runs, wanted), (run) => this.#fetchShared(run));
  }

  /** Returns the chunks of `span`. It reads their bytes with one request, unless `fetched` brings them. */
  async chunks(run: FoundRun, span: ChunkSpan, fetched?: Soon<Uint8Array>): Promise<Iterable<StoredChunk>> {
    return this.chunksIn(run, span, await (fetched ?? this.#read(run, span)));
  }

  /** Returns the chunks in `bytes`, which are those of `span`. Each is verified when the iteration reaches it. */
  chunksIn(run: FoundRun, span: ChunkSpan, bytes: Uint8Array): Iterable<StoredChunk> {
    return chunksIn(bytes, this.#rangeOf(run, span, REQUEST_BYTES_MAX));
  }

  /**
   * Reads a range of the run's object, which may include other runs, and passes it to `use`. The bytes are valid only
   * until `use` has finished, because their buffer is reused.
   */
  async withBytes(
    run: FoundRun,
    position: number,
    length: number,
    use: (bytes: Uint8Array) => Promise<void>,
  ): Promise<void> {
    youngBuffers?.spent(length);
    const into = length > REQUEST_BYTES_MAX ? undefined : this.#readMemory.buffer(length);
    try {
      await use(await this.#read(run, { position, length }, into));
    } catch (error) {
      throw await this.#explained(error, run);
    }
    if (into !== undefined) this.#readMemory.recycle(into);
  }

  /** Returns the index of the run's chunks, without a promise if the segment's footer is cached. */
  index(run: FoundRun): Soon<ChunkIndex> {
    const opened = this.#reader(run.objectKey);
    return opened instanceof SegmentReader ? indexIn(opened, run) : opened.then((reader) => indexIn(reader, run));
  }

  /** Returns the object's footer. If `keep` is false, a footer that had to be read is not added to the cache. */
  async footer(objectKey: string, keep = true): Promise<SegmentFooter> {
    return (await (keep || this.#readers.has(objectKey) ? this.#reader(objectKey) : this.#open(objectKey))).footer;
  }

  #scan(part: Scan, fetched?: Promise<Uint8Array>): AsyncGenerator<RecordBatch> {
    return fetched === undefined && isStreamed(part) ? this.#stream(part) : this.#inSteps(part, fetched);
  }

  /**
   * Scans forwards with requests of a fixed size, which may end in the middle of a chunk. The next request is in
   * progress while the previous one is consumed, and their buffers are reused.
   */
  async *#stream(part: Scan): AsyncGenerator<RecordBatch> {
    const { run, memory } = part;
    try {
      const index = await this.#indexFor(part);
      const range = this.#rangeOf(run, index?.span(...index.covering(part)) ?? wholeSpan(run), part.readBytes);
      range.memory = this.#readMemory;
      range.keepsUncompressed = memory === undefined;
      for await (const chunk of streamChunks(this.#sourceOf(run.objectKey, run.byteOffset + run.byteLength), range)) {
        if (chunk.header.firstOffset >= part.to) return;
        if (holdsRecords(chunk, part)) yield batchOf(chunk, part, chunkBody);
      }
    } catch (error) {
      throw await this.#explained(error, run);
    }
  }

  /** Scans in either direction with requests for whole chunks. `fetched` brings the whole run, if it was prefetched. */
  async *#inSteps(part: Scan, fetched?: Promise<Uint8Array>): AsyncGenerator<RecordBatch> {
    const { run, reverse, filter } = part;
    const whole = wholeSpan(run);
    try {
      if (isUnwanted(run, filter) || part.from >= part.to) return yield* passed(part, whole, RUN_COST);
      if (isShort(run)) {
        // `#readNow` reads into a buffer that the whole thread shares. Nothing is awaited before the run's only batch
        // has been copied out of it, so no other read can overwrite it.
        const bytes = fetched === undefined ? (this.#readNow(run) ?? (await this.#read(run, whole))) : await fetched;
        for (const chunk of this.chunksIn(run, whole, bytes)) {
          if (holdsRecords(chunk, part)) yield batchOf(chunk, part, ownChunkBody);
        }
        return;
      }
      const index = fetched === undefined ? await this.#indexFor(part) : undefined;
      // The filter was kept only for the sake of Bloom filters, and the run has none.
      if (index?.hasBlooms === false && filter?.covers(run) === true) {
        yield* this.#scan({ ...part, filter: undefined });
        return;
      }
      const judge = BloomJudge.of(filter);
      const stages = index?.hasBlooms === true ? judge?.stages(index, part) : undefined;
      let stage = stages === undefined ? part : (await stages.next()).value;
      for (; stage !== undefined; stage = stages && (await stages.next()).value) {
        // In a directory, another request costs less than to read and verify the excluded chunks between two others.
        const steps = index?.steps(stage, stage.excluded === undefined || this.place === 'bucket') ?? [[whole, true]];
        for (const [span, reading] of this.#started(stage, steps, fetched)) {
          if (reading === undefined) yield* passed(part, span, 0);
          let chunks = (await reading) ?? [];
          let { excluded } = stage;
          // A run that is read whole brings its Bloom chunks along, if it has any.
          if (index === undefined && judge !== undefined) excluded = judge.excludedBy((chunks = [...chunks]));
          for (const chunk of reverse ? [...chunks].reverse() : chunks) {
            const { header } = chunk;
            if (filter !== undefined) index?.learn(chunk);
            if (holdsRecords(chunk, part) && (filter === undefined || mayMatch(chunk, filter, excluded))) {
              yield batchOf(chunk, part, fetched === undefined ? chunkBody : ownChunkBody);
            } else if (filter !== undefined && (index !== undefined || header.recordCount > 0)) {
              const { firstOffset, offsetSpan } = header;
              yield* passed(part, { firstOffset, nextOffset: firstOffset + offsetSpan }, chunk.bytes.length);
            }
          }
        }
      }
    } catch (error) {
      throw await this.#explained(error, run);
    }
  }

  /** Returns the index of the run's chunks, or `undefined` if the run is to be read whole. */
  async #indexFor(part: ScanPart): Promise<ChunkIndex | undefined> {
    try {
      return needsIndex(part, this.place) ? await this.index(part.run) : undefined;
    } catch (error) {
      // If the footer is corrupt, a small run is read whole, which needs no footer, so that its records stay readable.
      // The threshold of a bucket is used in a directory too, because it is the higher one.
      const isCorruption = isMillraceError(error) && !error.retryable && error.code !== 'ERR_MILLRACE_OBJECT_NOT_FOUND';
      if (isCorruption && isSmall(part.run, 'bucket')) return undefined;
      throw error;
    }
  }

  /**
   * Sends the request of each step when the scan reaches the step, or one step earlier in a long backward scan without
   * a filter.
   */
  *#started(part: ScanPart, steps: Iterable<Step>, fetched: Promise<Uint8Array> | undefined): Generator<StartedStep> {
    const started: StartedStep[] = [];
    let takenBytes = part.readBytes;
    for (const [span, isRead] of steps) {
      const reading = isRead ? this.chunks(part.run, span, fetched ?? this.#readBlocking(part, span)) : undefined;
      // A reader that stops early never awaits the last request, whose failure must not be an unhandled rejection.
      reading?.catch(() => undefined);
      started.push([span, reading]);
      takenBytes += span.length;
      yield* started.splice(0, started.length - (part.filter === undefined && takenBytes >= READ_AHEAD_FROM ? 1 : 0));
    }
    yield* started;
  }

  /** Fetches a whole run, or joins a fetch of it in progress. Returns `undefined` if too many are in progress. */
  #fetchShared(run: FoundRun): Promise<Uint8Array> | undefined {
    const name = `${run.objectKey}:${run.byteOffset}`;
    const joined = this.#underWay.get(name);
    if (joined !== undefined || this.#underWay.size >= FETCHES_MAX) return joined;
    const fetch = this.#read(run, wholeSpan(run));
    const end = (): boolean => this.#underWay.delete(name);
    this.#underWay.set(name, fetch);
    fetch.then(end, end);
    return fetch;
  }

  #read(run: FoundRun, { position, length }: ByteRange, into?: Uint8Array): Promise<Uint8Array> {
    return readRange(this.#sourceOf(run.objectKey, position + length), run.objectKey, position, length, into);
  }

  /** Reads the whole run with a blocking call. Returns `undefined` if the object store cannot do that at the moment. */
  #readNow({ objectKey, byteOffset, byteLength }: FoundRun): Uint8Array | undefined {
    const into = new Uint8Array((shortRunMemory ??= new ArrayBuffer(SHORT_READ_BYTES)), 0, byteLength);
    return this.#objects.readNow?.(objectKey, byteOffset, into) === true ? into : undefined;
  }

  /**
   * As `#readNow`, into memory of its own, for the spans that are as cheap to decode as a short run: the few chunks
   * that Bloom filters leave, and a run of two chunks, such as a packed chunk with its Bloom chunk.
   */
  #readBlocking({ run, excluded }: ScanPart, { position, length }: ByteRange): Uint8Array | undefined {
    const isCheap = (excluded !== undefined || run.chunks === 2) && length <= SHORT_READ_BYTES;
    if (!isCheap || this.#objects.readNow === undefined) return undefined;
    const into = Buffer.allocUnsafeSlow(length);
    return this.#objects.readNow(run.objectKey, position, into) ? into : undefined;
  }

  #rangeOf(run: FoundRun, span: ChunkSpan, readBytes: number): Mutable<RunChunks> {
    const { objectKey, streamId, firstOffset: base } = run;
    const { position, length, firstOffset, nextOffset } = span;
    let keyHash = this.#keyHashes.get(objectKey);
    if (keyHash === undefined) this.#keyHashes.set(objectKey, (keyHash = objectKeyHash(objectKey)));
    return { objectKey, keyHash, streamId, base, position, length, firstOffset, nextOffset, readBytes };
  }

  /**
   * A scan passes the position at which its bytes end as `size`. It reads nothing beyond that, so it can save the
   * request for the object's real size.
   */
  #sourceOf(objectKey: string, size: number): SegmentSource {
    return { size, read: (position, length, into) => this.#objects.read(objectKey, position, length, undefined, into) };
  }

  /**
   * Returns the error to throw. If another store's object lies under this key, its chunks look corrupt. So after
   * corruption this reads the object's header, and returns `ERR_MILLRACE_FOREIGN_FILE` instead if the header names
   * another store.
   */
  async #explained(error: unknown, { objectKey }: FoundRun): Promise<unknown> {
    if (!isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) return error;
    try {
      const header = await this.#objects.read(objectKey, 0, SEGMENT_HEADER_BYTES);
      parseSegmentHeader(header, { objectKey, storeId: this.#storeId });
    } catch (cause) {
      if (isMillraceError(cause, 'ERR_MILLRACE_FOREIGN_FILE')) return cause;
    }
    return error;
  }

  #reader(objectKey: string): Soon<SegmentReader> {
    const open = this.#readers.get(objectKey);
    if (open !== undefined) return open;
    const opening = this.#open(objectKey);
    this.#readers.set(objectKey, opening);
    opening.then(
      (reader) => this.#readers.set(objectKey, reader),
      () => this.#readers.delete(objectKey),
    );
    return opening;
  }

  async #open(objectKey: string): Promise<SegmentReader> {
    const size = await this.#objects.size(objectKey);
    if (size === undefined) {
      throw new MillraceError('ERR_MILLRACE_OBJECT_NOT_FOUND', `${objectKey}: not found in the object store`, {
        details: { objectKey },
      });
    }
    const readNow = this.#objects.readNow?.bind(this.#objects, objectKey);
    return SegmentReader.open({ ...this.#sourceOf(objectKey, size), readNow }, { objectKey, storeId: this.#storeId });
  }
}

/** Fetches the runs of one lookup concurrently for one reader, within a window that moves on with the reader. */
export class Prefetch {
  readonly #runs: readonly FoundRun[];
  readonly #fetch: (run: FoundRun) => Promise<Uint8Array> | undefined;
  /** The fetches that the reader has not taken yet, by the index of their run in `#runs`. */
  readonly #held = new Map<number, Promise<Uint8Array>>();
  /** No run below this index is fetched any more: it was fetched already, or was left to the reader. */
  #next = 0;

  constructor(runs: readonly FoundRun[], fetch: (run: FoundRun) => Promise<Uint8Array> | undefined) {
    this.#runs = runs;
    this.#fetch = fetch;
  }

  /** Moves the window to the given run and returns its bytes, or `undefined` if the reader must read the run itself. */
  take({ objectKey, byteOffset }: FoundRun, readBytes: number): Promise<Uint8Array> | undefined {
    const first = this.#runs.findIndex((run) => run.byteOffset === byteOffset && run.objectKey === objectKey);
    if (first === -1) return undefined;
    for (let index = first, bytes = 0; index < Math.min(this.#runs.length, first + WINDOW_RUNS); index += 1) {
      const run = this.#runs[index] as FoundRun;
      bytes += run.byteLength;
      if (bytes > WINDOW_BYTES) break;
      // A large run is left for the reader to scan itself. The reader may want only a few records of the first run, so
      // that one is fetched whole only up to `2 * readBytes`: a scan would fetch that much anyway, with its current
      // request and the one that it sends ahead.
      if (index < this.#next || run.byteLength > Math.min(REQUEST_BYTES_MAX, index === 0 ? 2 * readBytes : Infinity))
        continue;
      const fetch = this.#fetch(run);
      if (fetch === undefined) break;
      this.#held.set(index, fetch);
      this.#next = index + 1;
      // A failed fetch is forgotten, so the reader tries again when it reaches the run. An outage may be over by then.
      fetch.catch(() => this.#held.delete(index));
    }
    const fetched = this.#held.get(first);
    for (const held of this.#held.keys()) if (held <= first) this.#held.delete(held);
    return fetched;
  }
}

function partOf(run: FoundRun, from: number, options: ScanOptions): Scan {
  const { to = run.endOffset, reverse = false, filter, readBytes = reverse ? 0 : REQUEST_BYTES_MAX } = options;
  return {
    run,
    from: Math.max(from, run.firstOffset),
    to: Math.min(to, run.endOffset),
    reverse,
    filter: skippingFilter(run, filter),
    readBytes: Math.min(readBytes, REQUEST_BYTES_MAX),
    memory: options.memory,
  };
}

function indexIn(reader: SegmentReader, run: FoundRun): ChunkIndex {
  const { objectKey, byteOffset: position, streamId } = run;
  const entry = reader.footer.findRunAt(position);
  if (entry !== undefined) return new ChunkIndex(run, reader, entry);
  const message = `${objectKey}: no run at ${position}, where the manifest lists one of stream ${streamId}`;
  throw new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', message, { details: { objectKey, position, streamId } });
}

/**
 * Returns the empty batch that moves a filtered read's cursor past a skipped span, and adds `bytes` to the filter's
 * count of bytes that were read and did not match. A scan without a filter gets no batch.
 */
function passed(part: ScanPart, span: Pick<ChunkSpan, 'firstOffset' | 'nextOffset'>, bytes: number): RecordBatch[] {
  if (part.filter === undefined) return [];
  part.filter.passedBytes += bytes;
  const low = Math.max(part.from, span.firstOffset);
  const high = Math.min(part.to, span.nextOffset);
  return low < high ? [RecordBatch.empty(part.reverse ? low : high)] : [];
}

function holdsRecords({ header }: StoredChunk, { from, to }: RunPart): boolean {
  return header.recordCount > 0 && header.firstOffset < to && header.firstOffset + header.offsetSpan > from;
}

function batchOf(chunk: StoredChunk, { from, to, memory }: Scan, bodyOf: typeof chunkBody): RecordBatch {
  const body = bodyOf(chunk, memory?.body(chunk.header.rawBytes));
  return RecordBatch.decode(body, originOf(chunk), from, to, memory);
}

export function originOf({ objectKey, position, header }: StoredChunk): BatchOrigin {
  const endOffset = header.firstOffset + header.offsetSpan;
  return { name: objectKey, position, baseOffset: header.frameBase, endOffset };
}
