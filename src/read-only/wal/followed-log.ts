/**
 * Keeps a read-only store's copy of the WAL, with all its lanes, in step with the manifest.
 *
 * A lane *stops* in a pass when it meets an error, a missing block, or a frame that does not continue its stream. If
 * the same stop repeats for `PASSES_TO_FAIL` passes, every read throws `failure` until a pass has no stop. Polls and
 * `open` do not throw it, so that `verify` can still describe the corruption.
 *
 * A lane's files are opened again when their folder changes, as when the writer has replaced corrupt files or changed
 * the *geometry* (the number and size of the slots).
 */
import { dirname } from 'node:path';
import { messageOf } from '../../base/any-error.ts';
import { inSlices } from '../../base/slices.ts';
import type { LogFollower } from '../manifest/following-ledger.ts';
import { replacedError } from '../manifest/continuity.ts';
import type { StateEvent } from '../../coordinator/state/event.ts';
import type { State } from '../../coordinator/state/state.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import type { LaneStart } from '../../ring/producer.ts';
import { watchShutdownMarker } from '../../wal/shutdown-marker.ts';
import { LaneFollower } from './lane-follower.ts';
import { existingGeometry, type LanePlace } from '../../wal/slot-files.ts';
import { sameGeometry } from '../../ring/geometry.ts';
import { LANE, lanesOf, NOTHING_FLUSHED } from '../../wal/lanes.ts';
import { FollowedLane } from './followed-lane.ts';
import type { FollowedStreams } from './followed-streams.ts';
import { walFailure } from './wal-failure.ts';

/**
 * A race with the writer cannot stop this many passes in a row for the same reason. The first pass may read a slot
 * before the writer adds a block to it, and then find a later block in another slot, so that the earlier one seems to
 * be missing. The second pass finds that block, unless the writer has reused the slot by then. In that case the slot
 * was flushed, and the third pass finds the flush in the manifest.
 */
const PASSES_TO_FAIL = 3;

interface Stop {
  readonly error: unknown;
  /** The number of passes in a row that this error has stopped. */
  readonly passes: number;
}

export class FollowedLog implements LogFollower {
  readonly streams: FollowedStreams;
  readonly #place: Omit<LanePlace, 'lane'>;
  /** Whether the writer is exchanging the WAL's folder for one of another geometry. */
  readonly #isBeingReplaced: () => boolean;
  readonly #lanes = new Map<number, FollowedLane>();
  /** By lane, what the folder looked like when the lane's files were opened. */
  readonly #stamps = new Map<number, string>();
  /**
   * For each lane, `holds` checks that its shutdown marker is still valid, and is absent if it had no valid one. The
   * marker is a file that says that the lane is fully flushed. `key` names the state of the folder and the last flush
   * for which the check was made.
   */
  readonly #markers = new Map<number, { readonly key: string; readonly holds: (() => boolean) | undefined }>();
  /** What stopped each lane in this pass, and in the one before. */
  #stops = new Map<number, Stop>();
  #earlierStops = new Map<number, Stop>();
  /** The streams that the manifest has changed since the last pass. */
  #changed = new Set<number>();
  #failure: MillraceError | undefined;

  constructor(place: Omit<LanePlace, 'lane'>, streams: FollowedStreams, isBeingReplaced: () => boolean) {
    this.#place = place;
    this.#isBeingReplaced = isBeingReplaced;
    this.streams = streams;
  }

  /**
   * Set once the same stop has repeated for `PASSES_TO_FAIL` passes, and until a pass has no stop. It fails reads of
   * all streams, because the unread blocks may append to any stream or truncate it.
   */
  get failure(): MillraceError | undefined {
    return this.#failure;
  }

  /** The size of the blocks that are copied into memory. */
  get heldBytes(): number {
    const slots = [...this.#lanes.values()].flatMap(({ blocks }) => blocks.live.slots);
    return slots.reduce((sum, { heldBytes }) => sum + heldBytes, 0);
  }

  async read(flushed: ReadonlyMap<number, LaneStart>): Promise<void> {
    const { fileSystem, directory } = this.#place;
    this.#earlierStops = this.#stops;
    this.#stops = new Map();
    await this.#attempt(LANE, async () => {
      if (this.#isBeingReplaced()) return;
      const { modifiedAt } = fileSystem.statSync(directory) ?? {};
      const numbers = [LANE, ...lanesOf(fileSystem, directory).keys()];
      const stamp = JSON.stringify([modifiedAt, numbers, existingGeometry(fileSystem, directory, LANE)]);
      for (const [number, { blocks }] of this.#lanes) {
        if (this.#stamps.get(number) !== stamp) await blocks.live.close();
        if (!numbers.includes(number) && !blocks.holdsBlocks) this.#lanes.delete(number);
      }
      for (const number of numbers) {
        await this.#attempt(number, async () =>
          this.#laneOf(number, flushed.get(number) ?? NOTHING_FLUSHED, stamp)?.blocks.read(),
        );
      }
    });
  }

  readonly applied = (event: StateEvent): void => {
    if ('streamId' in event) this.#changed.add(event.streamId);
    if (event.type !== 'objectCommitted') return;
    for (const list of [event.truncations, event.runs]) for (const { streamId } of list) this.#changed.add(streamId);
  };

  async show(state: State, isReloaded: boolean): Promise<boolean> {
    // Flushed slot generations are released first, in all lanes without a pause, because the manifest may already have
    // later changes to their streams, which a read must not combine with the outdated frames.
    const released = [...this.#lanes].flatMap(([number, lane]) => {
      const flushed = state.lanes.get(number) ?? NOTHING_FLUSHED;
      return flushed.slotSequence > lane.blocks.flushed.slotSequence ? [lane.release(flushed)] : [];
    });
    for (const streamIds of released.flat()) await inSlices(this.streams.flushed(streamIds, state));
    const changed = this.#changed;
    this.#changed = new Set();
    await this.streams.takeOver(state, isReloaded ? undefined : changed);
    for (const [number, lane] of this.#lanes) {
      await this.#attempt(number, async () => {
        await inSlices(this.streams.index(lane, state));
        const gap = lane.blocks.gap();
        if (gap !== undefined) throw new Error(gap);
      });
    }
    this.#judge();
    return released.length > 0 || [...this.#stops.values()].some(({ passes }) => passes === PASSES_TO_FAIL - 1);
  }

  checkFiles(): void {
    for (const { blocks } of this.#lanes.values())
      if (blocks.isReplaced) throw replacedError(dirname(this.#place.directory));
  }

  async close(): Promise<void> {
    for (const { blocks } of this.#lanes.values()) await blocks.close();
  }

  /** Returns the lane, which it creates if needed, or `undefined` while the lane has nothing to read. */
  #laneOf(number: number, flushed: LaneStart, stamp: string): FollowedLane | undefined {
    const place = { ...this.#place, lane: number };
    let lane = this.#lanes.get(number);
    if (lane !== undefined && this.#stamps.get(number) !== stamp) {
      const geometry = existingGeometry(place.fileSystem, place.directory, number);
      if (geometry !== undefined && !sameGeometry(geometry, lane.blocks.live.geometry)) {
        // The writer flushed the old files before it replaced them. Their copy stays until the manifest has that flush.
        if (lane.blocks.holdsBlocks) return undefined;
        this.#lanes.delete(number);
        lane = undefined;
      }
    }
    if (lane === undefined) {
      if (this.#isClean(place, flushed, stamp)) return undefined;
      lane = new FollowedLane(new LaneFollower(place, flushed), this.streams.followers);
      this.#lanes.set(number, lane);
    }
    this.#stamps.set(number, stamp);
    return lane;
  }

  #isClean(place: LanePlace, flushed: LaneStart, stamp: string): boolean {
    const key = `${stamp} ${flushed.slotSequence}`;
    const known = this.#markers.get(place.lane);
    if (known?.key === key && known.holds?.() === true) return true;
    const holds = watchShutdownMarker(place, flushed);
    this.#markers.set(place.lane, { key, holds });
    return holds !== undefined;
  }

  async #attempt(lane: number, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.#stops.has(lane)) return;
      const earlier = this.#earlierStops.get(lane);
      const isSame = earlier !== undefined && messageOf(earlier.error) === messageOf(error);
      this.#stops.set(lane, { error, passes: isSame ? earlier.passes + 1 : 1 });
    }
  }

  #judge(): void {
    const stop = [...this.#stops.values()].find(({ passes }) => passes >= PASSES_TO_FAIL);
    if (this.#stops.size === 0) this.#failure = undefined;
    if (stop === undefined) return;
    this.#failure = walFailure(this.#place.directory, stop.error);
    this.streams.followers.wakeAll();
  }
}
