/** A private copy of a lane's log, which follows the files while their writer may go on. */
import { join } from 'node:path';
import type { FileHandle } from '../base/file-system.ts';
import { inSlices, type Sliced } from '../base/slices.ts';
import { BLOCK_VERSION_MAX } from '../ring/block-format.ts';
import { ringBytes, type RingGeometry, slotBase, slotIndexOf } from '../ring/geometry.ts';
import type { LaneStart } from '../ring/producer.ts';
import { LiveSlot } from './live-slot.ts';
import { fileError, type RecoveredLane, recoverSlots, type RecoveryInput } from './recovery.ts';
import { existingGeometry, type LanePlace, slotFileName } from './slot-files.ts';

interface OpenSlot {
  readonly file: FileHandle;
  readonly copy: LiveSlot;
}

export class LiveLane {
  readonly lane: number;
  readonly geometry: RingGeometry;
  readonly slots: readonly LiveSlot[];
  readonly #place: LanePlace;
  readonly #opened: OpenSlot[] = [];
  #ring: SharedArrayBuffer | undefined;

  /**
   * Throws when no file of the lane can be read. `memory`: the copy lies in a ring, which can be recovered and flushed,
   * or each slot has memory of its own, which can be freed.
   */
  constructor(place: LanePlace, memory: 'ring' | 'slots' = 'ring') {
    const { fileSystem, directory, lane } = place;
    const geometry = existingGeometry(fileSystem, directory, lane);
    if (geometry === undefined) throw fileError(join(directory, slotFileName(lane, 0)), 'F3', 'damaged');
    this.#place = place;
    this.lane = lane;
    this.geometry = geometry;
    const { slotBytes } = geometry;
    this.slots = Array.from({ length: geometry.slots }, (_, index) => {
      const allocate = (): Uint8Array =>
        memory === 'ring' ? new Uint8Array(this.ring, slotBase(geometry, index), slotBytes) : new Uint8Array(slotBytes);
      return new LiveSlot(allocate, { lane, storeId: place.storeId });
    });
  }

  /** Takes memory only where files are read into it. */
  get ring(): SharedArrayBuffer {
    return (this.#ring ??= new SharedArrayBuffer(ringBytes(this.geometry, false)));
  }

  /** Opens the files that are not open, until `close`. The copy outlasts that. */
  async open(): Promise<readonly OpenSlot[]> {
    const { fileSystem, directory, lane } = this.#place;
    for (const copy of this.slots.slice(this.#opened.length)) {
      const path = join(directory, slotFileName(lane, this.#opened.length));
      this.#opened.push({ file: await fileSystem.open(path, { access: 'read' }), copy });
    }
    return this.#opened;
  }

  /** Opens the files. `scans`: they are read whole, which shows corruption behind the end of the log. */
  async load(flushed: LaneStart, scans: boolean): Promise<void> {
    const files = await this.open();
    if (!scans) return;
    for (const { file, copy } of files) await copy.load(file, flushed.slotSequence);
    // The file that would continue the log looks erased also if it has lost its first block.
    const last = Math.max(flushed.slotSequence, ...this.slots.map(({ filling }) => filling));
    const { file, copy } = files[slotIndexOf(this.geometry, last + 1)] as OpenSlot;
    if (copy.blocks.length === 0) await copy.load(file, flushed.slotSequence, false);
  }

  /** For each file, what reads its new blocks and returns whether there were any. */
  readers(flushed: LaneStart): (() => Sliced<boolean>)[] {
    return this.#opened.map(
      ({ file, copy }) =>
        () =>
          copy.advance(file, flushed.slotSequence),
    );
  }

  /** Recovers the copy up to `nextBlock`, once. Throws what opening the store would. */
  async recover(
    flushed: LaneStart,
    stored: RecoveryInput['stored'],
    nextBlock: number = Infinity,
  ): Promise<RecoveredLane> {
    const slots = this.#opened.map(({ file, copy: { blocks } }) => {
      if (blocks.some(({ version }) => version > BLOCK_VERSION_MAX)) throw fileError(file.path, 'F4', 'too-new');
      return { blocks: blocks.filter(({ blockSequence }) => blockSequence < nextBlock), torn: [], usable: true };
    });
    const { geometry, ring } = this;
    return inSlices(recoverSlots({ ...this.#place, geometry, ring, flushed, stored, salvage: false }, slots));
  }

  async close(): Promise<void> {
    await Promise.all(this.#opened.splice(0).map(({ file }) => file.close()));
  }
}
