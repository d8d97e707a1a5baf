/**
 * Reads a whole segment and checks every byte, one chunk at a time. It continues after a corrupt header or chunk, so
 * that one report names many problems. A corrupt footer ends the check, because the footer locates the chunks.
 */
import { viewOf } from '../base/bytes.ts';
import { Slicer } from '../base/slices.ts';
import { mayHold, termsOf } from '../codec/bloom-filter.ts';
import { CODEC } from '../codec/compression.ts';
import { isMillraceError, type MillraceError } from '../errors/millrace-error.ts';
import { CHUNK_RAW_BYTES_TARGET } from '../limits/limits.ts';
import { FRAME_FLAG, FRAME_KIND } from '../record/frame-format.ts';
import { walkFrames } from '../record/frame-reader.ts';
import { walkRecords } from '../record/record-walk.ts';
import { visitBlooms } from './bloom-chunk.ts';
import { CHUNK_FLAG, CHUNK_TYPE } from './chunk-format.ts';
import { chunkBody, type StoredChunk } from './chunk-reader.ts';
import { segmentCorrupt } from './errors.ts';
import { type ExpectedSegment, type FooterRun, SEGMENT_HEADER_BYTES } from './format.ts';
import { parseSegmentHeader } from './header.ts';
import { SegmentReader } from './reader.ts';
import { RunTotals } from './run-totals.ts';
import { readingAhead, readRange, type SegmentSource } from './source.ts';

export interface SegmentReport {
  readonly objectKey: string;
  /** The numbers of runs, chunks and records that are intact. */
  readonly runs: number;
  readonly chunks: number;
  readonly records: number;
  /** Empty when the segment is what was written. At most `PROBLEMS_MAX`. */
  readonly problems: readonly MillraceError[];
}

/** A report stops at this many problems. */
const PROBLEMS_MAX = 1000;
/**
 * Roughly how many microseconds it takes to check a chunk, and each byte of its body. A `Slicer` adds these up, and
 * lets the event loop run every few milliseconds.
 */
const WORK = { chunk: 20, byte: 1 / 256 };

/**
 * Checks a segment, and puts any corruption in the report. Other errors, such as a failed read, reject the promise. The
 * records of the streams in `uncounted` are checked too, but are left out of the report's `records`.
 */
export async function verifySegment(
  source: SegmentSource,
  expected: ExpectedSegment,
  uncounted: ReadonlySet<number> = new Set(),
): Promise<SegmentReport> {
  const verification = new Verification(source, expected, uncounted);
  await verification.attempt(() => verification.run());
  return verification.report();
}

class Verification {
  readonly #source: SegmentSource;
  readonly #expected: ExpectedSegment;
  readonly #uncounted: ReadonlySet<number>;
  readonly #problems: MillraceError[] = [];
  /** The buffer into which each chunk's body is decompressed. */
  readonly #body: Uint8Array = new Uint8Array(CHUNK_RAW_BYTES_TARGET);
  readonly #slicer: Slicer = new Slicer();
  #runs = 0;
  #chunks = 0;
  #records = 0;

  constructor(source: SegmentSource, expected: ExpectedSegment, uncounted: ReadonlySet<number>) {
    this.#source = source;
    this.#expected = expected;
    this.#uncounted = uncounted;
  }

  report(): SegmentReport {
    const { objectKey } = this.#expected;
    return { objectKey, runs: this.#runs, chunks: this.#chunks, records: this.#records, problems: this.#problems };
  }

  async run(): Promise<void> {
    const { objectKey } = this.#expected;
    const header = await readRange(this.#source, objectKey, 0, Math.min(SEGMENT_HEADER_BYTES, this.#source.size));
    await this.attempt(async () => parseSegmentHeader(header, this.#expected));
    let runsEnd = 0;
    const source = readingAhead(this.#source, () => runsEnd);
    const reader = await SegmentReader.open(source, this.#expected);
    ({ runsEnd } = reader.footer);
    await this.attempt(() => this.#checkPadding(reader));
    for (const run of reader.footer.listRuns()) {
      if (this.#problems.length >= PROBLEMS_MAX) return;
      await this.#checkRun(reader, run);
    }
  }

  /** Runs `check`, and adds a corruption error that it throws to the report. Returns whether the check passed. */
  async attempt(check: () => Promise<unknown>): Promise<boolean> {
    try {
      await check();
      return true;
    } catch (error) {
      if (!isMillraceError(error) || error.kind !== 'corrupt') throw error;
      this.#problems.push(error);
      return false;
    }
  }

  async #checkPadding(reader: SegmentReader): Promise<void> {
    const { runsEnd, position } = reader.footer;
    const padding = await readRange(this.#source, reader.objectKey, runsEnd, position - runsEnd);
    const corruptAt = padding.findIndex((byte) => byte !== 0);
    if (corruptAt < 0) return;
    throw segmentCorrupt(reader.objectKey, runsEnd + corruptAt, `expected zeros up to the footer at ${position}`);
  }

  async #checkRun(reader: SegmentReader, run: FooterRun): Promise<void> {
    const totals = new RunTotals(run.streamId, run.firstOffset, run.relative);
    const blooms = new BloomCheck(reader);
    const end = run.firstChunk + run.chunks;
    let index = run.firstChunk;
    let whole = true;
    while (index < end && this.#problems.length < PROBLEMS_MAX) {
      const passed = await this.attempt(async () => {
        for await (const chunk of reader.chunks(run, { fromChunk: index })) {
          const body = chunkBody(chunk, this.#body);
          checkFrames(chunk, body);
          if (whole) checkTotals(chunk, totals);
          if (reader.footer.bloomChunkOf(index) !== undefined) await blooms.check(index, chunk, body, whole);
          this.#chunks += 1;
          if (!this.#uncounted.has(run.streamId)) this.#records += chunk.header.recordCount;
          index += 1;
          await this.#slicer.spend(WORK.chunk + WORK.byte * body.length);
        }
      });
      whole &&= passed;
      // Skip the corrupt chunk. The chunk index tells where the next one begins.
      if (!passed) index += 1;
    }
    if (!whole) return;
    const counted = totals.footerRun(run.byteOffset, run.byteLength, run.firstChunk);
    if (await this.attempt(async () => checkSummary(reader.objectKey, run, counted))) this.#runs += 1;
  }
}

/** Checks that each chunk of a run has the Bloom filter that the index promises, and that no other filter is stored. */
class BloomCheck {
  readonly #reader: SegmentReader;
  /**
   * The filters of the Bloom chunks that were read ahead, by the index of the Bloom chunk and the first offset of the
   * packed chunk. Each is removed when it has been checked. A corrupt Bloom chunk has `undefined`.
   */
  readonly #ahead = new Map<number, Map<number, Uint8Array> | undefined>();

  constructor(reader: SegmentReader) {
    this.#reader = reader;
  }

  /** Checks a chunk that names a Bloom chunk. `isWhole` says that all earlier chunks of the run have passed. */
  async check(index: number, chunk: StoredChunk, body: Uint8Array, isWhole: boolean): Promise<void> {
    const { header, objectKey, position } = chunk;
    const named = this.#reader.footer.bloomChunkOf(index) as number;
    if (named === index) {
      const left = this.#ahead.get(index) ?? bloomsIn(chunk);
      this.#ahead.delete(index);
      if (isWhole && left.size > 0) throw segmentCorrupt(objectKey, position, 'a Bloom filter belongs to no chunk');
      return;
    }
    if (!this.#ahead.has(named)) this.#ahead.set(named, await this.#read(named));
    const blooms = this.#ahead.get(named);
    if (blooms === undefined) return;
    const bloom = blooms.get(header.firstOffset);
    blooms.delete(header.firstOffset);
    if (bloom === undefined || header.codec !== CODEC.packed)
      throw segmentCorrupt(objectKey, position, `expected a packed chunk with a Bloom filter in chunk ${named}`);
    if (!termsOf(body).every((term) => mayHold(bloom, term)))
      throw segmentCorrupt(objectKey, position, `its Bloom filter in chunk ${named} lacks one of its keys or strings`);
  }

  async #read(index: number): Promise<Map<number, Uint8Array> | undefined> {
    try {
      return bloomsIn(await this.#reader.chunk(index));
    } catch (error) {
      // The corruption is reported once, when the Bloom chunk's own turn comes.
      if (isMillraceError(error) && error.kind === 'corrupt') return undefined;
      throw error;
    }
  }
}

function bloomsIn(chunk: StoredChunk): Map<number, Uint8Array> {
  const blooms = new Map<number, Uint8Array>();
  visitBlooms(chunk, (firstOffset, bloom) => {
    if (blooms.has(firstOffset)) throw segmentCorrupt(chunk.objectKey, chunk.position, 'a chunk has two Bloom filters');
    blooms.set(firstOffset, bloom);
  });
  return blooms;
}

function checkTotals(chunk: StoredChunk, totals: RunTotals): void {
  const problem = totals.problem(chunk.header);
  if (problem !== undefined) throw segmentCorrupt(chunk.objectKey, chunk.position, problem);
  totals.add(chunk.header);
}

function checkSummary(objectKey: string, claimed: FooterRun, counted: FooterRun): void {
  for (const field of Object.keys(counted) as (keyof FooterRun)[]) {
    if (claimed[field] === counted[field] || (field === 'lateness' && claimed.lateness === 0)) continue;
    const sums = `${field} is ${String(claimed[field])} in the footer and ${String(counted[field])} in the chunks`;
    throw segmentCorrupt(objectKey, claimed.byteOffset, `run of stream ${claimed.streamId}: ${sums}`);
  }
}

/** Checks that a chunk's frames agree with its header on the stream, the offsets, and the records and user bytes. */
function checkFrames(chunk: StoredChunk, body: Uint8Array): void {
  const { header, objectKey, position } = chunk;
  if (header.type !== CHUNK_TYPE.records) return;
  const corrupt = (problem: string, at: number): MillraceError =>
    segmentCorrupt(objectKey, position, `${problem} at byte ${at} of the chunk's body`);
  const end = header.firstOffset + header.offsetSpan;
  let next = header.firstOffset;
  let records = 0;
  let userBytes = 0;
  const view = viewOf(body);
  walkFrames(view, 0, body.length, corrupt, (frame, at) => {
    if (frame.streamId !== header.streamId) throw corrupt(`a frame of stream ${frame.streamId}`, at);
    if (frame.kind !== FRAME_KIND.records && frame.kind !== FRAME_KIND.lost) return;
    const first = frame.firstOffset + header.frameBase;
    if (first < next || first + frame.offsetSpan > end) {
      throw corrupt(`a frame of offsets ${first} to ${first + frame.offsetSpan}, not in ${next} to ${end},`, at);
    }
    if ((frame.flags & FRAME_FLAG.headers) !== 0) {
      if ((header.flags & CHUNK_FLAG.headers) === 0) throw corrupt('a frame with headers in a chunk without', at);
      walkRecords(view, at, frame, corrupt, () => true);
    }
    next = first + frame.offsetSpan;
    records += frame.recordCount;
    userBytes += frame.userBytes;
  });
  if (records === header.recordCount && userBytes === header.userBytes) return;
  const claimed = `${header.recordCount} records with ${header.userBytes} user bytes`;
  throw segmentCorrupt(objectKey, position, `expected frames of ${claimed}, found ${records} with ${userBytes}`);
}
