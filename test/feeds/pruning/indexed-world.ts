/** A `World` with the index of a feed, whose pages the test writes. */
import type { CompactionAgent, CompactionAgentOptions } from '../../../src/compaction/agent.ts';
import type { RunAccess } from '../../../src/feeds/pruning/entry-judge.ts';
import { IndexPruner } from '../../../src/feeds/pruning/index-pruner.ts';
import { JOB_LIMITS } from '../../../src/compaction/common/job-limits.ts';
import { runPlan } from '../../../src/compaction/job/job-run.ts';
import type { Round } from '../../../src/compaction/job/round.ts';
import type { CompactionOptions } from '../../../src/compaction/common/settings.ts';
import { SegmentAccess } from '../../../src/read/segment-access.ts';
import { indexConfig, indexNameOf } from '../../../src/record/feed-definition.ts';
import { FeedEntries, isGap } from '../../../src/record/feed-entries.ts';
import { PAGE_ENTRIES_MAX, pageAt, readEntries, writePageFrame } from '../../../src/record/feed-page.ts';
import { readFrameHeader } from '../../../src/record/frame-reader.ts';
import { FrameMemory } from '../../../src/record/frame-writer.ts';
import { FrameChunker } from '../../../src/segment/frame-chunker.ts';
import { SegmentWriter } from '../../../src/segment/writer.ts';
import { STORE_ID, World } from '../../compaction/world.ts';

export type Row = readonly [streamId: number, firstOffset: number, count: number, epoch: number];

export class IndexedWorld {
  readonly world: World;
  readonly indexId: number;
  /** The stream of each chunk that an agent has read outside of its jobs. */
  readonly chunksRead: number[] = [];
  readonly #segments: SegmentAccess;

  private constructor(world: World, indexId: number) {
    this.world = world;
    this.indexId = indexId;
    this.#segments = new SegmentAccess(world.memory, STORE_ID, 0);
  }

  static async open(): Promise<IndexedWorld> {
    const world = await World.open();
    return new IndexedWorld(world, await world.stream(indexNameOf('all'), indexConfig('')));
  }

  agent(options: CompactionOptions = {}, environment: Partial<CompactionAgentOptions> = {}): CompactionAgent {
    const segments: RunAccess = { scan: this.#scan.bind(this), footer: (key) => this.#segments.footer(key) };
    return this.world.agent(options, { makePruner: (host) => new IndexPruner(host, segments), ...environment });
  }

  /** A forced pass without any other job. */
  prune(): Promise<Round> {
    const environment = this.world.jobEnvironment();
    const parts = { ...environment, coordinator: this.world.coordinator };
    return new IndexPruner({ ...parts, limits: JOB_LIMITS, failed: () => undefined }, this.#segments).prune({
      force: true,
      signal: environment.signal,
      run: (plan, deadEntries) => runPlan(plan, { ...environment, deadEntries }),
    });
  }

  async *#scan(...args: Parameters<RunAccess['scan']>): ReturnType<RunAccess['scan']> {
    for await (const batch of this.#segments.scan(...args)) {
      this.chunksRead.push(args[0].streamId);
      yield batch;
    }
  }

  /** Commits an object with the next entries of the index. */
  async index(rows: readonly Row[]): Promise<string> {
    const { coordinator, memory, clock } = this.world;
    const streamId = this.indexId;
    const entries = new FeedEntries();
    for (const row of rows) entries.add(...row);
    const key = (await coordinator.reserveObjects(1)).keys[0] as string;
    const writer = new SegmentWriter(await memory.create(key), { storeId: STORE_ID, objectKey: key, createdAt: 0 });
    const chunker = new FrameChunker(writer);
    chunker.begin((await coordinator.streamTotals(streamId)).nextOffset, 'lz4');
    writer.beginRun(streamId, chunker.nextOffset);
    const frame = new FrameMemory(new ArrayBuffer(4096));
    for (let from = 0; from < entries.length; from += PAGE_ENTRIES_MAX) {
      writePageFrame(frame, 0, { streamId, nextOffset: chunker.nextOffset }, pageAt(entries, from), clock.now());
      const header = readFrameHeader(frame.view, 0);
      if (!chunker.fits(header)) await chunker.writeBefore(header);
      chunker.add(frame.bytes, frame.view, 0, header);
    }
    await chunker.write();
    writer.endRun();
    const { bytes, checksum, runs } = await writer.finish();
    await coordinator.commitObject({ key, bytes, checksum: checksum.toString(16).padStart(16, '0'), runs });
    return key;
  }

  /** The entries that are not gaps, with their first positions. */
  async entries(): Promise<{ position: number; row: Row }[]> {
    const found: { position: number; row: Row }[] = [];
    const { runs } = await this.world.coordinator.findRuns(this.indexId, 0, { maxRuns: 4096, maxBytes: 2 ** 40 });
    for (const run of runs) {
      for await (const pages of this.#segments.scan(run, run.firstOffset)) {
        for (const { offset, value } of pages) {
          const rows: Row[] = [];
          let position = offset + 1 - readEntries(value as Buffer, { add: (...row) => void rows.push(row) });
          for (const row of rows) {
            if (!isGap(row[0])) found.push({ position, row });
            position += row[2];
          }
        }
      }
    }
    return found;
  }
}

/** Entries of one record each, which take the streams in turn. */
export function inTurn(streamIds: readonly number[], records: number, firstOffset = 0): Row[] {
  return Array.from({ length: records }, (_, at) => streamIds.map((id): Row => [id, firstOffset + at, 1, 0])).flat();
}
