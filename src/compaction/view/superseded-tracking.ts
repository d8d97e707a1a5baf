/**
 * Finds how many bytes of each object's tracking are superseded, which means that a later snapshot replaces them. The
 * other runs with tracking are *needed*, and the coordinator can list those of a stream. A run is checked against that
 * list once, and then again only when its stream has a new snapshot or its object's runs are read again.
 */
import { required } from '../../base/assert.ts';
import type { ObjectDescription } from '../../coordinator/coordinator.ts';
import { runPages } from '../../coordinator/run-pages.ts';
import { partition } from '../../segment/footer.ts';
import { NumberRows } from './number-rows.ts';
import type { RunFacts } from './run-facts.ts';
import { neededTracking } from '../common/tracking-runs.ts';
import type { Poll } from './view-poll.ts';

/**
 * The columns of a run's row. `bytes` is its tracking, and becomes 0 once that is superseded. `neededIn` is the number
 * of the last view in which the coordinator listed the run as needed.
 */
const COLUMN = { streamId: 0, byteOffset: 1, bytes: 2, neededIn: 3 };
const FLAGS_PER_BLOCK = 4096;
/** The work of one call to the coordinator, apart from the runs that it returns. */
const CALL_WORK = 8;

interface Tracked {
  /** The object's facts when its runs were read. If the view has newer facts, the runs are read again too. */
  readonly facts: RunFacts;
  readonly liveTrackingBytes: number;
  /** The object's runs that hold tracking. */
  readonly runs: NumberRows;
  neededBytes: number;
  isChecked: boolean;
}

export class SupersededTracking {
  #tracked = new Map<string, Tracked>();
  /** The objects of the previous view. */
  #seen: ReadonlyMap<string, unknown> = new Map();
  #view = 0;
  /** A flag for each stream whose needed runs were fetched for this view. Each array covers a block of stream ids. */
  readonly #asked = new Map<number, Uint8Array>();

  /**
   * Returns the superseded bytes of each object by its key. Unless `exact` is set, the result can be too low, because
   * runs that have died recently may still be counted as needed.
   */
  async load(
    poll: Poll,
    objects: readonly ObjectDescription[],
    facts: ReadonlyMap<string, RunFacts>,
    exact: boolean,
  ): Promise<Map<string, number>> {
    const tracked = new Map<string, Tracked>();
    for (const object of objects) {
      const before = this.#tracked.get(object.key);
      const now = required(facts.get(object.key), 'every object has facts');
      const isCurrent = before?.facts === now && (!exact || before.liveTrackingBytes === object.liveTrackingBytes);
      tracked.set(object.key, isCurrent ? before : await readTracked(poll, object, now));
    }
    this.#tracked = tracked;
    this.#view += 1;
    this.#asked.clear();
    const snapshots: Uint32Array[] = [];
    for (const [key, { snapshotIds }] of facts) {
      if (snapshotIds !== undefined && snapshotIds.length > 0 && !this.#seen.has(key)) snapshots.push(snapshotIds);
    }
    const superseded = new Map<string, number>();
    for (const { key, liveTrackingBytes } of objects) {
      const object = required(tracked.get(key), 'its runs were read');
      if (object.isChecked) for (const streamIds of snapshots) await this.#checkStreams(poll, object, streamIds);
      else for (let row = 0; row < object.runs.length; row += 1) await this.#check(poll, object, row);
      object.isChecked = true;
      superseded.set(key, Math.max(0, liveTrackingBytes - object.neededBytes));
    }
    this.#seen = facts;
    return superseded;
  }

  async #checkStreams(poll: Poll, object: Tracked, streamIds: Uint32Array): Promise<void> {
    const { runs } = object;
    if (object.neededBytes === 0) return;
    const first = runs.get(0, COLUMN.streamId);
    const last = runs.get(runs.length - 1, COLUMN.streamId);
    const from = partition(0, streamIds.length, (index) => (streamIds[index] as number) < first);
    await poll.slicer.spend(1);
    for (const streamId of streamIds.subarray(from)) {
      if (streamId > last) return;
      let row = runs.find(COLUMN.streamId, streamId) ?? runs.length;
      for (; row < runs.length && runs.get(row, COLUMN.streamId) === streamId; row += 1)
        await this.#check(poll, object, row);
      await poll.slicer.spend(1);
    }
  }

  async #check(poll: Poll, object: Tracked, row: number): Promise<void> {
    const { runs } = object;
    await poll.slicer.spend(1);
    if (runs.get(row, COLUMN.bytes) === 0) return;
    const streamId = runs.get(row, COLUMN.streamId);
    if (this.#isFirstQuestion(streamId)) await this.#markNeeded(poll, streamId);
    if (runs.get(row, COLUMN.neededIn) === this.#view) return;
    object.neededBytes -= runs.get(row, COLUMN.bytes);
    runs.set(row, COLUMN.bytes, 0);
  }

  #isFirstQuestion(streamId: number): boolean {
    const place = streamId % FLAGS_PER_BLOCK;
    const flags = this.#asked.get(streamId - place) ?? new Uint8Array(FLAGS_PER_BLOCK);
    if (flags[place] === 1) return false;
    flags[place] = 1;
    this.#asked.set(streamId - place, flags);
    return true;
  }

  /** Fetches the stream's needed runs and flags them in all objects at once, so that the list need not be kept. */
  async #markNeeded({ coordinator, slicer }: Poll, streamId: number): Promise<void> {
    const needed = await neededTracking(coordinator, streamId);
    for (const { objectKey, byteOffset } of needed) {
      const runs = this.#tracked.get(objectKey)?.runs;
      const row = runs?.find(COLUMN.byteOffset, byteOffset);
      if (row !== undefined) runs?.set(row, COLUMN.neededIn, this.#view);
    }
    await slicer.spend(CALL_WORK + 2 * needed.length);
  }
}

async function readTracked(
  poll: Poll,
  { key, liveTrackingBytes }: ObjectDescription,
  facts: RunFacts,
): Promise<Tracked> {
  const runs = new NumberRows();
  let neededBytes = 0;
  for await (const page of runPages(poll.coordinator, key, poll.slicer)) {
    for (const { streamId, byteOffset, trackingBytes } of page) {
      if (trackingBytes > 0) runs.add(streamId, byteOffset, trackingBytes, 0);
      neededBytes += trackingBytes;
    }
  }
  return { facts, liveTrackingBytes, runs, neededBytes, isChecked: false };
}
