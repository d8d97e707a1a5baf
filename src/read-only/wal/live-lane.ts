/** A copy in memory of a lane's WAL files, which can be read and updated while the writer keeps writing them. */
import { join } from 'node:path';
import { PAGE_BYTES } from '../../base/bytes.ts';
import type { FileHandle } from '../../base/file-system.ts';
import { inSlices, type Sliced } from '../../base/slices.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { FrameHeader } from '../../record/frame-reader.ts';
import { BLOCK_VERSION_MAX } from '../../ring/block-format.ts';
import { ringBytes, type RingGeometry, slotBase, slotIndexOf } from '../../ring/geometry.ts';
import type { LaneStart } from '../../ring/producer.ts';
import { walkBlock } from '../../wal/expand.ts';
import { type Image, LiveSlot } from './live-slot.ts';
import { slotGenerationsOf, walkLog } from '../../wal/log-walk.ts';
import { decide, FILE_TABLE, type FileDecision, type FileFacts } from '../../wal/recovery-table.ts';
import {
  fileError,
  headerFacts,
  NOTHING_KNOWN,
  type RecoveredLane,
  recoverSlots,
  type RecoveryInput,
} from '../../wal/recovery.ts';
import { existingGeometry, type LanePlace, slotFileName } from '../../wal/slot-files.ts';
import { SpareCopies } from './spare-copies.ts';

interface OpenSlot {
  readonly file: FileHandle;
  readonly copy: LiveSlot;
}

interface Finding {
  readonly file: string;
  readonly problem: string;
}

const FILE_PROBLEMS: Readonly<Record<Exclude<FileDecision, 'use'>, string>> = {
  create: 'missing',
  corrupt: 'missing or corrupt',
  'too-new': 'written by a newer millrace',
  foreign: 'belongs to another store',
};

export class LiveLane {
  readonly lane: number;
  readonly geometry: RingGeometry;
  readonly slots: readonly LiveSlot[];
  readonly spares: SpareCopies;
  readonly #place: LanePlace;
  readonly #opened: OpenSlot[] = [];
  #ring: SharedArrayBuffer | undefined;

  /**
   * Throws if no file of the lane has a valid header. With `memory` set to `'ring'`, the slots are copied into one
   * ring, which a backup can recover and flush. With `'slots'`, each slot has a buffer of its own, which can be freed.
   */
  constructor(place: LanePlace, memory: 'ring' | 'slots' = 'ring') {
    const { fileSystem, directory, lane } = place;
    const geometry = existingGeometry(fileSystem, directory, lane);
    if (geometry === undefined) throw fileError(join(directory, slotFileName(lane, 0)), 'F3', 'corrupt');
    this.#place = place;
    this.lane = lane;
    this.geometry = geometry;
    const { slotBytes } = geometry;
    this.spares = new SpareCopies(slotBytes);
    this.slots = Array.from({ length: geometry.slots }, (_, index) => {
      const allocate = (): Uint8Array =>
        memory === 'ring' ? new Uint8Array(this.ring, slotBase(geometry, index), slotBytes) : this.spares.take();
      return new LiveSlot(allocate, { lane, storeId: place.storeId });
    });
  }

  /** The ring for the copy. The system gives it physical memory only where files are read into it. */
  get ring(): SharedArrayBuffer {
    return (this.#ring ??= new SharedArrayBuffer(ringBytes(this.geometry, false)));
  }

  /** Opens the files that are not open yet. They stay open until `close`, and the copy stays valid after that. */
  async open(): Promise<readonly OpenSlot[]> {
    const { fileSystem, directory, lane } = this.#place;
    for (const copy of this.slots.slice(this.#opened.length)) {
      const path = join(directory, slotFileName(lane, this.#opened.length));
      this.#opened.push({ file: await fileSystem.open(path, { access: 'read' }), copy });
    }
    return this.#opened;
  }

  /**
   * Opens the files. With `scans`, it also reads each file that is in use to its end, which finds valid blocks that
   * follow a corrupt one.
   */
  async load(flushed: LaneStart, scans: boolean): Promise<void> {
    const files = await this.open();
    if (!scans) return;
    for (const { file, copy } of files) await copy.load(file, flushed.slotSequence);
    // The file for the slot generation after `last` may look erased or flushed only because the header of its first
    // block is corrupt. So it is loaded again without trusting that header.
    const last = Math.max(flushed.slotSequence, ...this.slots.map(({ slotGeneration }) => slotGeneration));
    const { file, copy } = files[slotIndexOf(this.geometry, last + 1)] as OpenSlot;
    if (copy.blocks.length === 0) await copy.load(file, flushed.slotSequence, false);
  }

  /** Returns a function for each file, which reads the file's new blocks and returns whether there were any. */
  readers(flushed: LaneStart): (() => Sliced<boolean>)[] {
    return this.#opened.map(
      ({ file, copy }) =>
        () =>
          copy.advance(file, flushed.slotSequence),
    );
  }

  /**
   * Runs the WAL's recovery on the copied blocks before `nextBlock`. It may be called only once. It throws for the
   * blocks as opening the store would, but does not check the files' headers.
   */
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

  /**
   * An alternative to `load` and `recover`, for inspection. It lists the files that recovery would refuse and the
   * blocks that it would report as corrupt, and visits the frames of the intact blocks in log order. It frees the copy,
   * so the lane must have been created with `'slots'`.
   */
  async examine(
    flushed: LaneStart,
    visit: (header: FrameHeader) => void,
  ): Promise<Record<'files' | 'blocks', Finding[]>> {
    const files: Finding[] = [];
    const usable: LiveSlot['blocks'][] = [];
    try {
      for (const [index, copy] of this.slots.entries()) {
        const { then, label } = decide(FILE_TABLE, await this.#scan(index, copy, flushed));
        const file = slotFileName(this.lane, index);
        if (then !== 'use') files.push({ file, problem: `${FILE_PROBLEMS[then]} (${label})` });
        usable.push(then === 'use' ? copy.blocks : []);
      }
      const walk = await inSlices(walkLog(slotGenerationsOf(usable, flushed.slotSequence), flushed.blockSequence + 1));
      const images = new Map(usable.flatMap((all, index) => all.map((block) => [block, this.slots[index]?.image])));
      for (const block of walk.blocks) walkBlock((images.get(block) as Image).bytes, block, visit);
      const blocks = walk.corruptions.map(({ slotSequence, blockSequence, position, label }) => ({
        file: slotFileName(this.lane, slotIndexOf(this.geometry, slotSequence)),
        problem: `block ${blockSequence} at ${position} was acknowledged and is corrupt (${label})`,
      }));
      return { files, blocks };
    } finally {
      this.free();
    }
  }

  async #scan(index: number, copy: LiveSlot, flushed: LaneStart): Promise<FileFacts> {
    const { fileSystem, directory, lane } = this.#place;
    const { geometry } = this;
    const path = join(directory, slotFileName(lane, index));
    const stat = fileSystem.statSync(path);
    if (stat?.kind !== 'file' || stat.size < PAGE_BYTES || stat.size > geometry.slotBytes)
      return { ...NOTHING_KNOWN, present: stat !== undefined };
    const file = await fileSystem.open(path, { access: 'read' });
    try {
      const page = new Uint8Array(PAGE_BYTES);
      file.readSync(page, 0, PAGE_BYTES, 0);
      // The header records a size that the file must have at least. The writer may be growing the file, so a size
      // measured before the header was read could be too small.
      const facts = headerFacts(page, file.sizeSync(), { ...this.#place, geometry }, index);
      const isKnown = await copy.scan(file, flushed.slotSequence).then(
        () => copy.blocks.every(({ version }) => version <= BLOCK_VERSION_MAX),
        (error: unknown) => {
          if (!isMillraceError(error, 'ERR_MILLRACE_FORMAT_TOO_NEW')) throw error;
          return false;
        },
      );
      return { ...facts, versionKnown: facts.versionKnown && isKnown };
    } finally {
      await file.close();
    }
  }

  /** Frees the copy. The lane must have been created with `'slots'`. */
  free(): void {
    for (const copy of this.slots) copy.release(Infinity, this.spares);
    this.spares.clear();
  }

  async close(): Promise<void> {
    await Promise.all(this.#opened.splice(0).map(({ file }) => file.close()));
  }
}
