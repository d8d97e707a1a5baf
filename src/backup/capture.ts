/**
 * Reads what a crash at one instant would leave of a store: its manifest, and the WAL behind it. The manifest alone is
 * no state that the store ever had, because trims, deletions and settings reach it ahead of earlier appends.
 */
import { setImmediate } from '../base/event-loop.ts';
import type { Clock } from '../base/clock.ts';
import { atOnce, inSlices, type Sliced } from '../base/slices.ts';
import { type LoadedManifest, loadManifest, readCurrent } from '../coordinator/manifest/manifest.ts';
import type { ManifestPlace } from '../coordinator/manifest/place.ts';
import type { State } from '../coordinator/state/state.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { FlushLane } from '../flush/scheduler.ts';
import { LaneWords } from '../ring/lane-words.ts';
import type { LaneStart } from '../ring/producer.ts';
import { LANE, lanesOf, NOTHING_FLUSHED } from '../wal/lanes.ts';
import { readShutdownMarker } from '../wal/shutdown-marker.ts';
import { LiveLane } from '../read-only/wal/live-lane.ts';
import type { RecoveredLane } from '../wal/recovery.ts';
import type { LanePlace } from '../wal/slot-files.ts';
import { isBeingReplaced } from '../store/directory/wal-folder.ts';
import { walFailure } from '../read-only/wal/wal-failure.ts';

/** Passes over all files without a turn of the event loop. */
const PASSES_AT_ONCE = 8;
/** Passes in slices before those. Each reads what was written during the previous one. */
const PASSES_AHEAD = 3;
/** How long another process's writes may keep ahead of the reading. */
export const CAPTURE_PATIENCE = 10_000;

export interface CaptureSource {
  readonly manifest: ManifestPlace;
  readonly walDirectory: string;
  readonly clock: Clock;
  /** The rings by lane, where this process is the writer. */
  readonly rings: ReadonlyMap<number, SharedArrayBuffer> | undefined;
}

export interface CapturedLane extends FlushLane {
  readonly recovered: RecoveredLane;
}

export interface Captured {
  /** A private copy. */
  readonly state: State;
  /** See `LogReplay`. */
  readonly revised: bigint;
  readonly lanes: readonly CapturedLane[];
}

/** Rejects unless it has read the whole store as of one instant. */
export async function capture(source: CaptureSource): Promise<Captured> {
  const reading = new Capture(source, await loadManifest(source.manifest, 'read'));
  try {
    return await reading.run();
  } finally {
    await reading.close();
  }
}

class Capture {
  readonly #source: CaptureSource;
  #manifest: LoadedManifest;
  readonly #lanes = new Map<number, LiveLane>();
  /** Where the instant lies in the manifest's log and, as far as the writer tells, in each lane. */
  #logBytes = 0;
  #nextBlocks = new Map<number, number>();

  constructor(source: CaptureSource, manifest: LoadedManifest) {
    this.#source = source;
    this.#manifest = manifest;
  }

  async run(): Promise<Captured> {
    const { clock, manifest: place, rings } = this.#source;
    let deadline: number | undefined;
    for (;;) {
      for (const lane of this.#unreadLanes()) await this.#load(lane);
      await inSlices(this.#readAhead());
      deadline ??= clock.monotonic() + CAPTURE_PATIENCE;
      const isInstant = rings === undefined ? this.#readUntilStill() : this.#readUpToDurable(rings);
      await this.#manifest.replay.advance(this.#logBytes);
      const isReplaced = (await readCurrent(place))?.fileNumber !== this.#manifest.fileNumber;
      if (isInstant && !isReplaced && this.#unreadLanes().length === 0) break;
      if (clock.monotonic() >= deadline) {
        const problem = `the writer kept ahead of the reading of its WAL for ${CAPTURE_PATIENCE / 1000} s`;
        throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', `${problem}: try again, or back up from the writer`);
      }
      if (isReplaced) await this.#reloadManifest();
      await new Promise<void>((resolve) => setImmediate(resolve));
    }
    const { state, replay } = this.#manifest;
    return { state, revised: replay.revised, lanes: await this.#recoverLanes() };
  }

  async close(): Promise<void> {
    await this.#manifest.logHandle.close();
    for (const lane of this.#lanes.values()) await lane.close();
  }

  /** Finding the instant allows no turn of the event loop, so this leaves it only the newest blocks to read. */
  *#readAhead(): Sliced<void> {
    for (let pass = 0; pass < PASSES_AHEAD; pass += 1) for (const read of this.#readers()) yield* read();
  }

  /**
   * Reads the files in turn until all others have stayed the same since one was read to its end: at that moment the
   * store was exactly what has been read. Returns false if there was no such moment.
   */
  #readUntilStill(): boolean {
    const files = [() => this.#measureLog(), ...this.#readers().map((read) => () => atOnce(read()))];
    let still = 0;
    for (let pass = 0; pass < PASSES_AT_ONCE; pass += 1) {
      for (const read of files) {
        still = read() ? 1 : still + 1;
        if (still >= files.length) return true;
      }
    }
    return false;
  }

  /** While the writer's thread is in here, it commits nothing to the manifest and frees no slot. */
  #readUpToDurable(rings: ReadonlyMap<number, SharedArrayBuffer>): boolean {
    const durable = ([lane, ring]: readonly [number, SharedArrayBuffer]): number =>
      new LaneWords(ring).durableBlocks(this.#flushed(lane).blockSequence + 1);
    this.#measureLog();
    this.#nextBlocks = new Map([...rings].map((entry) => [entry[0], durable(entry)]));
    if ([...rings].some((entry) => durable(entry) !== this.#nextBlocks.get(entry[0]))) return false;
    for (const read of this.#readers()) atOnce(read());
    return true;
  }

  /** Returns whether the manifest's log has grown. */
  #measureLog(): boolean {
    const before = this.#logBytes;
    this.#logBytes = this.#manifest.logHandle.sizeSync();
    return this.#logBytes !== before;
  }

  #readers(): (() => Sliced<boolean>)[] {
    return [...this.#lanes.values()].flatMap((lane) => lane.readers(this.#flushed(lane.lane)));
  }

  /** A lane with a shutdown marker holds nothing. */
  #unreadLanes(): number[] {
    const { manifest, walDirectory, rings } = this.#source;
    const isUnread = (lane: number): boolean => !this.#lanes.has(lane);
    if (rings !== undefined) return [...rings.keys()].filter(isUnread);
    try {
      if (isBeingReplaced(manifest.fileSystem, walDirectory)) return [];
      const lanes = [LANE, ...lanesOf(manifest.fileSystem, walDirectory).keys()].filter(isUnread);
      return lanes.filter((lane) => readShutdownMarker(this.#placeOf(lane), this.#flushed(lane)) === undefined);
    } catch (error) {
      throw walFailure(walDirectory, error);
    }
  }

  async #load(number: number): Promise<void> {
    try {
      const lane = new LiveLane(this.#placeOf(number));
      this.#lanes.set(number, lane);
      await lane.load(this.#flushed(number), this.#source.rings === undefined);
    } catch (error) {
      throw walFailure(this.#source.walDirectory, error);
    }
  }

  async #reloadManifest(): Promise<void> {
    const replaced = this.#manifest;
    this.#manifest = await loadManifest(this.#source.manifest, 'read');
    this.#logBytes = 0;
    await replaced.logHandle.close();
  }

  async #recoverLanes(): Promise<CapturedLane[]> {
    const { streams } = this.#manifest.state;
    const lanes: CapturedLane[] = [];
    for (const live of this.#lanes.values()) {
      const { lane, ring, geometry } = live;
      const recovered = await live.recover(this.#flushed(lane), (id) => streams.get(id), this.#nextBlocks.get(lane));
      lanes.push({ lane, ring, geometry, recovered });
    }
    return lanes;
  }

  #flushed(lane: number): LaneStart {
    return this.#manifest.state.lanes.get(lane) ?? NOTHING_FLUSHED;
  }

  #placeOf(lane: number): LanePlace {
    const { manifest, walDirectory: directory } = this.#source;
    return { fileSystem: manifest.fileSystem, storeId: manifest.storeId, directory, lane };
  }
}
