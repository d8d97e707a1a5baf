/**
 * Reads input runs chunk by chunk, verifies their checksums, and checks them against the coordinator's metadata.
 *
 * A job writes its outputs in one or more *waves*, each of which is a pass over the inputs. The wave's plan says how an
 * input is read: in *windows*, which are large ranges that hold many runs, or *streamed*, from front to back and
 * normally with a single request. A run that is in no window and no streamed input is read with requests of its own,
 * and so is a run of a streamed input that is read only for its keys or tracking.
 */
import { SpareMemory } from '../../base/spare-memory.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { objectNotFound } from '../../object/object-errors.ts';
import type { ObjectStore, StreamRead } from '../../object/object-store.ts';
import type { SegmentSource } from '../../segment/source.ts';
import { checkSegmentSize, parseTail } from '../../segment/footer-parser.ts';
import { objectKeyHash, TAIL_BYTES } from '../../segment/format.ts';
import { segmentCorrupt } from '../../segment/errors.ts';
import { readStoredChunk, type StoredChunk } from '../../segment/chunk-reader.ts';
import { type ChunkRange, streamChunks } from '../../segment/chunk-stream.ts';
import { required } from '../../base/assert.ts';
import { type BufferAccount, InputSource, type ReadBytes, WindowMemory } from './input-source.ts';
import { InputStream } from './input-stream.ts';
import type { ByteRange } from './input-windows.ts';
import { AHEAD_READ_BYTES, ROOMY_JOB_BYTES, RUN_READ_BYTES, STREAM_READ_BYTES, type Wave } from './job-memory.ts';
import type { LayoutParent } from './layout.ts';
import type { Pace } from '../common/pace.ts';
import type { RewriteInput, RewriteJob } from './rewrite-job.ts';

/** The memory of a streamed input, which is two buffers. */
const STREAM_HELD_BYTES: number = 2 * STREAM_READ_BYTES;

type ChunkVisitor = (chunk: StoredChunk) => Promise<void> | undefined;

interface ChunkSource {
  readonly source: SegmentSource;
  readonly readBytes: number;
  /**
   * Whether the run is read into this reader's own buffers, which can be reused once its chunks have been processed.
   */
  readonly isOwn: boolean;
}

/**
 * A run that is read with its own requests has this many buffers: one whose chunks are being processed, and one for the
 * next read.
 */
const RUN_READS = 2;

export class ParentReader {
  readonly #objects: ObjectStore;
  readonly #contents: RewriteJob['contents'];
  readonly #pace: Pace;
  readonly #account: BufferAccount;
  readonly #cancelled: Int32Array;
  /** The size of each request for a run that is neither in a window nor streamed. */
  readonly #readBytes: number;
  readonly #runMemory: SpareMemory = new SpareMemory(RUN_READS);
  readonly #streamMemory: SpareMemory = new SpareMemory(Infinity);
  readonly #joined: SpareMemory = new SpareMemory(1);
  readonly #windows: Map<string, InputSource> = new Map();
  readonly #streams: Map<string, InputStream> = new Map();
  readonly #sizes: Map<string, number> = new Map();
  readonly #keyHashes: Map<string, bigint> = new Map();
  /** The keys of the inputs whose footer checksum has been found to match the committed one. */
  readonly #checked: Set<string> = new Set();
  #memory: WindowMemory | undefined;

  constructor(objects: ObjectStore, job: RewriteJob, pace: Pace, account: BufferAccount) {
    this.#objects = objects;
    this.#contents = job.contents;
    this.#pace = pace;
    this.#account = account;
    this.#cancelled = new Int32Array(job.cancel);
    const isRoomy = objects.writerMemory === undefined && job.memoryBytes >= ROOMY_JOB_BYTES;
    this.#readBytes = isRoomy ? RUN_READ_BYTES : AHEAD_READ_BYTES;
    for (const { key, bytes } of job.inputs) {
      this.#sizes.set(key, bytes);
      this.#keyHashes.set(key, objectKeyHash(key));
    }
  }

  /**
   * Closes the previous wave and opens the inputs of this one. It checks that each exists and is the object that was
   * committed.
   */
  async open({ reading, inputs, windows, together }: Wave<RewriteInput>): Promise<void> {
    this.close();
    const memory = windows === undefined ? undefined : new WindowMemory(windows);
    this.#memory = memory;
    const account = this.#account;
    const opened = await Promise.allSettled(
      inputs.map(async ({ input, live, plan }) => {
        const read: ReadBytes = (position, length, into) => this.#read(input.key, position, length, into);
        if (plan !== undefined && memory !== undefined) {
          const source = new InputSource({ size: input.bytes, read, plan, memory, account });
          this.#windows.set(input.key, source);
          return this.#check(input, plan.whole ? (position, length) => source.read(position, length) : read);
        }
        if (reading === 'streams') this.#streams.set(input.key, this.#streamOf(input, live));
        return this.#check(input, read);
      }),
    );
    for (const outcome of opened) if (outcome.status === 'rejected') throw outcome.reason;
    for (const source of this.#windows.values()) source.begin();
    if (!together) return;
    for (const { input, live } of inputs) this.#streams.get(input.key)?.begin(live[0]?.position ?? 0);
  }

  /**
   * Yields the run's chunks, each of which is valid only until the next is asked for. `ahead` says that this read is
   * only for keys or tracking, and that the run will be read again to be copied. It must then not advance a streamed
   * input, which cannot go back.
   */
  async *chunks(parent: LayoutParent, streamId: number, ahead = false): AsyncGenerator<StoredChunk> {
    const { objectKey, byteOffset: position, byteLength: length, firstOffset, nextOffset } = parent;
    const { source, readBytes, isOwn } = this.#sourceOf(parent, ahead);
    // The fields are listed one by one. With spread syntax, V8 would make `range` ten times as large, and one is
    // created for each run.
    const range: ChunkRange = {
      objectKey,
      position,
      length,
      streamId,
      firstOffset,
      nextOffset,
      base: firstOffset,
      readBytes,
      joined: this.#joined,
      // The buffers of a window or a streamed input belong to that source, and must not be recycled here.
      memory: isOwn ? this.#runMemory : undefined,
    };
    const buffers = isOwn ? Math.min(length, RUN_READS * readBytes) : 0;
    const seen = { chunks: 0, records: 0 };
    this.#account.add(buffers);
    try {
      for await (const chunk of streamChunks(source, range)) {
        seen.chunks += 1;
        seen.records += chunk.header.recordCount;
        this.checkCancelled();
        yield chunk;
      }
    } finally {
      this.#account.add(-buffers);
    }
    checkSeen(parent, seen);
  }

  /**
   * Calls `visit` for each chunk that `chunks` would yield. It returns a promise only if the read or `visit` has to
   * wait.
   */
  forEachChunk(parent: LayoutParent, streamId: number, visit: ChunkVisitor, ahead = false): Promise<void> | undefined {
    const only = this.#onlyChunk(parent, streamId);
    return only === undefined ? visitAll(this.chunks(parent, streamId, ahead), visit) : visit(only);
  }

  /**
   * A fast path that returns the run's chunk if it has only one, which is already in memory and matches the metadata.
   * Otherwise the caller uses `chunks`, which also reports any mismatch. Most runs of a store with many streams have
   * one chunk, and copying it takes less time than setting up the generator.
   */
  #onlyChunk(parent: LayoutParent, streamId: number): StoredChunk | undefined {
    const { objectKey, byteOffset: position, byteLength, firstOffset: base } = parent;
    const bytes = parent.chunks === 1 ? this.#windows.get(objectKey)?.atHand(position, byteLength) : undefined;
    if (bytes === undefined) return undefined;
    this.checkCancelled();
    const keyHash = required(this.#keyHashes.get(objectKey), 'parents are runs of the inputs');
    const chunk = readStoredChunk(bytes, 0, { objectKey, keyHash, position, base });
    const { header } = chunk;
    const isWhole = chunk.bytes.length === byteLength && header.recordCount === parent.records;
    const isPlaced = header.firstOffset === base && base + header.offsetSpan === parent.nextOffset;
    return isWhole && isPlaced && header.streamId === streamId ? chunk : undefined;
  }

  /** Notes that the run will not be read again, so that its window can be released. */
  done({ objectKey, byteOffset, byteLength }: LayoutParent): void {
    this.#windows.get(objectKey)?.done(byteOffset + byteLength);
  }

  close(): void {
    for (const source of [...this.#windows.values(), ...this.#streams.values()]) source.close();
    this.#account.add(-STREAM_HELD_BYTES * this.#streams.size);
    this.#windows.clear();
    this.#streams.clear();
    this.#memory?.close();
    this.#memory = undefined;
  }

  #sourceOf({ objectKey, byteLength }: LayoutParent, ahead: boolean): ChunkSource {
    const windows = this.#windows.get(objectKey);
    if (windows?.isWindowed(byteLength) === true) return { source: windows, readBytes: RUN_READ_BYTES, isOwn: false };
    const stream = ahead ? undefined : this.#streams.get(objectKey);
    if (stream !== undefined) return { source: stream, readBytes: STREAM_READ_BYTES, isOwn: false };
    const size = required(this.#sizes.get(objectKey), 'parents are runs of the inputs');
    const read: ReadBytes = (position, length, into) => this.#read(objectKey, position, length, into);
    return { source: { size, read }, readBytes: this.#readBytes, isOwn: true };
  }

  #streamOf({ key, bytes }: RewriteInput, live: readonly ByteRange[]): InputStream {
    const stream = required(this.#objects.stream, 'a plan with streams is for a store that has them');
    const last = required(live.at(-1), 'an input of a wave has runs');
    this.#account.add(STREAM_HELD_BYTES);
    const counted: StreamRead = (...range) => this.#counted(stream.apply(this.#objects, range));
    return new InputStream({
      key,
      size: bytes,
      end: last.position + last.length,
      stream: counted,
      spare: this.#streamMemory,
    });
  }

  async *#counted(pieces: ReturnType<StreamRead>): ReturnType<StreamRead> {
    this.#account.reads += 1;
    for await (const piece of pieces) {
      await this.#pace.take(piece.length);
      this.checkCancelled();
      this.#account.readBytes += piece.length;
      yield piece;
    }
  }

  async #check(input: RewriteInput, read: ReadBytes): Promise<void> {
    if (this.#checked.has(input.key)) return;
    await checkInput(input, read);
    this.#checked.add(input.key);
  }

  async #read(key: string, position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    await this.#pace.take(length);
    this.checkCancelled();
    this.#account.readBytes += length;
    this.#account.reads += 1;
    if (this.#contents?.has(key) === false) throw objectNotFound(key, 'the database');
    const content = this.#contents?.get(key)?.slice(position, position + length);
    const bytes = content ?? (await this.#objects.read(key, position, length, undefined, into));
    if (bytes.length === length) return bytes;
    throw segmentCorrupt(key, position, `the object store returned ${bytes.length} of ${length} bytes`);
  }

  checkCancelled(): void {
    if (Atomics.load(this.#cancelled, 0) === 0) return;
    throw new MillraceError('ERR_MILLRACE_ABORTED', 'the job was cancelled: its outputs are removed');
  }
}

async function visitAll(chunks: AsyncIterable<StoredChunk>, visit: ChunkVisitor): Promise<void> {
  for await (const chunk of chunks) await visit(chunk);
}

/**
 * Checks the footer checksum in the object's last bytes. They are read at the committed size, so the same request also
 * detects a wrong size.
 */
async function checkInput({ key, bytes, checksum }: RewriteInput, read: ReadBytes): Promise<void> {
  checkSegmentSize(bytes, key);
  const tail = parseTail(await read(bytes - TAIL_BYTES, TAIL_BYTES), bytes, key);
  const found = tail.checksum.toString(16).padStart(16, '0');
  if (found === checksum) return;
  throw segmentCorrupt(key, bytes - TAIL_BYTES, `expected the footer checksum ${checksum}, found ${found}`);
}

function checkSeen(
  { objectKey, byteOffset, chunks, records }: LayoutParent,
  seen: { readonly chunks: number; readonly records: number },
): void {
  if (seen.chunks === chunks && seen.records === records) return;
  const expected = `${chunks} chunks with ${records} records`;
  const found = `${seen.chunks} with ${seen.records}`;
  throw segmentCorrupt(objectKey, byteOffset, `expected a run of ${expected}, found ${found}`);
}
