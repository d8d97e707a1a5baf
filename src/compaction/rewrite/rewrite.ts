/**
 * The executor, which writes the outputs of every kind of job. It goes through the job's streams in order, run by run,
 * and writes each run to the output that the layout names. Runs on a worker thread.
 *
 * `job-memory.ts` divides the outputs into *waves*, each of which is written in one pass over the inputs. In a
 * directory, there is only one wave. The job's memory limit covers buffers for each input and each open output, and the
 * record keys of one stream. A job may exceed it by the size of its largest chunk, by a few MiB to pack chunks and hold
 * their Bloom filters, and by more if even the smallest buffers do not fit.
 */
import { tmpdir } from 'node:os';
import type { Clock } from '../../base/clock.ts';
import type { FileSystem } from '../../base/file-system.ts';
import type { Random } from '../../base/random.ts';
import { required } from '../../base/assert.ts';
import { xxh64 } from '../../codec/checksum.ts';
import { discardingWriter } from '../../object/discarding-writer.ts';
import { lostUploadAsOutage } from '../../object/object-errors.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { serializeRun, RUN_COLUMNS } from '../../record/run-columns.ts';
import { FrameChunker } from '../../segment/frame-chunker.ts';
import { SegmentWriter } from '../../segment/writer.ts';
import { BufferAccount } from './input-source.ts';
import { KeyIndex, type KeyIndexLimits } from './key-index.ts';
import { selectStream, type StreamSelection } from './key-pass.ts';
import { KeySpill } from './key-spill.ts';
import { planJob, type Wave } from './job-memory.ts';
import type { LayoutOutput, LayoutOutputs, LayoutRun } from './layout.ts';
import { deserializeLayout } from './layout-message.ts';
import { Pace, type Sleep } from '../common/pace.ts';
import { ParentReader } from './parent-reader.ts';
import type { RewriteCounters, RewriteInput, RewriteJob, RewriteResult, WrittenOutput } from './rewrite-job.ts';
import { type OpenOutput, RunRewriter } from './run-rewriter.ts';
import { scheduleRuns, type ScheduledRun } from './schedule.ts';
import { foldTracking } from './tracking-fold.ts';

/** The services of the worker thread that a job uses. */
export interface RewriteEnvironment {
  readonly clock: Clock;
  readonly random: Random;
  readonly sleep: Sleep;
  /**
   * Provides the temporary file for the keys that do not fit in memory. Without it, the job reads the records of a
   * stream with that many keys several times, and compares a share of the keys each time.
   */
  readonly fileSystem?: FileSystem;
  /**
   * Tests pass smaller limits for the hash table in which record keys are compared, so that it overflows with little
   * data.
   */
  readonly keyIndexLimits?: KeyIndexLimits;
  /** Tests pass a weak hash function, to force collisions. */
  readonly keyHash?: (key: Uint8Array) => number;
}

/**
 * Writes the outputs of a job. If it rejects, it has tried to remove them, and the inputs are unchanged. It rejects
 * with `ERR_MILLRACE_OBJECT_NOT_FOUND` or `ERR_MILLRACE_SEGMENT_CORRUPT` if an input is missing or corrupt, and with
 * `ERR_MILLRACE_ABORTED` if the job was cancelled.
 */
export async function runRewriteJob(
  job: RewriteJob,
  objects: ObjectStore,
  environment: RewriteEnvironment,
): Promise<RewriteResult> {
  const rewrite = new Rewrite(job, objects, environment);
  try {
    return await rewrite.run();
  } catch (error) {
    await rewrite.abandon();
    throw lostUploadAsOutage(error);
  }
}

interface OutputProgress extends OpenOutput {
  /** The number of the output's runs that have been written. */
  written: number;
  hasTombstones: boolean;
}

class Rewrite {
  readonly #job: RewriteJob;
  readonly #layout: LayoutOutputs;
  readonly #objects: ObjectStore;
  readonly #environment: RewriteEnvironment;
  readonly #account: BufferAccount = new BufferAccount();
  readonly #reader: ParentReader;
  readonly #rewriter: RunRewriter;
  #wave: Wave<RewriteInput> | undefined;
  readonly #open: Map<number, OutputProgress> = new Map();
  readonly #finished: WrittenOutput[] = [];
  readonly #expired: Map<number, number> = new Map();
  /**
   * The hash table that finds the latest record of each key. It is created for the first stream whose keys are
   * compared, and reused for the others.
   */
  #keys: KeyIndex | undefined;
  readonly #counters: RewriteCounters = {
    readBytes: 0,
    writtenBytes: 0,
    chunksPassed: 0,
    chunksWritten: 0,
    recordsRead: 0,
    recordsDropped: 0,
    peakBufferedBytes: 0,
  };

  constructor(job: RewriteJob, objects: ObjectStore, environment: RewriteEnvironment) {
    this.#job = job;
    this.#layout = deserializeLayout(job.layout);
    this.#objects = objects;
    this.#environment = environment;
    const pace = new Pace(job.bytesPerSecond, environment.clock, environment.sleep);
    this.#reader = new ParentReader(objects, job, pace, this.#account);
    this.#rewriter = new RunRewriter(this.#reader, this.#counters, job);
  }

  async run(): Promise<RewriteResult> {
    const { inputs, memoryBytes, contents } = this.#job;
    // Inline inputs arrive in the job's message, so `planJob` is not told that the object store can stream objects.
    const store = contents === undefined ? this.#objects : { writerMemory: this.#objects.writerMemory };
    for (const wave of planJob(this.#layout, inputs, memoryBytes, store)) {
      this.#wave = wave;
      // The hash table of keys is dropped for a wave that compares none, because `planJob` has given that memory to the
      // buffers of the wave's outputs.
      if (wave.outputs.every((output) => this.#layoutOf(output).runs.every(({ keys }) => keys === 'all'))) {
        this.#keys = undefined;
      }
      await this.#reader.open(wave);
      for (const runs of scheduleRuns(this.#layout.outputs, wave.outputs)) await this.#writeStream(runs);
    }
    this.#reader.close();
    this.#counters.readBytes = this.#account.readBytes;
    this.#counters.peakBufferedBytes = this.#account.peak;
    return { outputs: this.#finished, expired: this.#expired, counters: this.#counters };
  }

  /**
   * Removes the job's outputs, and never rejects. An output that cannot be deleted now is only reserved, so it becomes
   * garbage when its reservation ends.
   */
  async abandon(): Promise<void> {
    this.#reader.close();
    for (const { writer } of this.#open.values()) await writer.abort();
    if (this.#finished.length === 0 || this.#job.isDry === true) return;
    try {
      await this.#objects.delete(this.#finished.map(({ key }) => key));
    } catch {
      // The caller reports the error that made the job fail, not this one.
    }
  }

  async #writeStream(runs: readonly ScheduledRun[]): Promise<void> {
    const streamId = runs[0]?.run.streamId ?? 0;
    const selection = await this.#select(
      streamId,
      runs.map(({ run }) => run).filter(({ keys }) => keys !== 'all'),
    );
    const expired = selection?.lastExpired;
    if (expired !== undefined) this.#expired.set(streamId, Math.max(expired, this.#expired.get(streamId) ?? 0));
    for (const { run, output } of runs) {
      const tracking = await foldTracking(this.#reader, run);
      const progress = this.#open.get(output) ?? (await this.#openOutput(output));
      await this.#rewriter.write(progress, run, tracking, run.keys === 'all' ? undefined : selection);
      progress.written += 1;
      progress.hasTombstones ||= selection?.withTombstones.has(run) === true;
      if (progress.written === this.#layoutOf(output).runs.length) await this.#finish(output, progress);
    }
  }

  async #select(streamId: number, runs: readonly LayoutRun[]): Promise<StreamSelection | undefined> {
    if (runs.length === 0) return undefined;
    const { random, fileSystem, keyIndexLimits, keyHash } = this.#environment;
    const { spillDirectory: directory = tmpdir(), compactedAt, createdAt: now } = this.#job;
    const tombstoneRetention = this.#job.streamRetentions?.get(streamId) ?? this.#job.tombstoneRetention;
    // The hash has a random seed, so that nobody can prepare keys that collide.
    const seed = BigInt(random.uint32());
    const hash = keyHash ?? ((key: Uint8Array): number => Number(xxh64(key, seed) & 0xffff_ffffn));
    const index = (this.#keys ??= new KeyIndex(hash, keyIndexLimits ?? this.#wave?.keyIndex));
    const spills = fileSystem !== undefined && this.#job.spills !== false;
    const spill = spills ? new KeySpill({ fileSystem, directory, random }, index.limits) : undefined;
    return selectStream(this.#reader, streamId, runs, { index, spill, now, tombstoneRetention, compactedAt });
  }

  #layoutOf(output: number): LayoutOutput {
    return required(this.#layout.outputs[output], 'a run names an output of the layout');
  }

  #keyOf(output: number): string {
    return required(this.#job.keys[output], 'there is a key for each output');
  }

  async #openOutput(output: number): Promise<OutputProgress> {
    const { storeId, createdAt } = this.#job;
    const objectKey = this.#keyOf(output);
    const place = this.#wave?.outputs.indexOf(output) ?? 0;
    const { writerBytes, outputBytes } = required(this.#wave, 'outputs are written in waves');
    const sink =
      this.#job.isDry === true
        ? discardingWriter()
        : await this.#objects.create(objectKey, writerBytes[place], outputBytes[place]);
    const writer = new SegmentWriter(sink, { storeId, objectKey, createdAt });
    const progress = { writer, chunker: new FrameChunker(writer), written: 0, hasTombstones: false };
    this.#open.set(output, progress);
    return progress;
  }

  async #finish(output: number, { writer, hasTombstones }: OutputProgress): Promise<void> {
    const { bytes, checksum: footer, runs } = await writer.finish();
    this.#open.delete(output);
    const checksum = footer.toString(16).padStart(16, '0');
    const planned = this.#layoutOf(output).runs;
    const numbers = new Float64Array(planned.length * RUN_COLUMNS);
    for (const [index, run] of runs.entries()) {
      serializeRun(numbers, index * RUN_COLUMNS, run, planned[index]?.snapshot ?? false);
    }
    this.#finished.push({ key: this.#keyOf(output), bytes, checksum, runs: numbers, hasTombstones });
    this.#counters.writtenBytes += bytes;
  }
}
