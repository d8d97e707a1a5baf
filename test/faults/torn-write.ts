/**
 * The write to the log that was under way when power was lost, torn in thousands of ways. Of the slot file only the
 * sectors of that write differ, so that what lies around them is searched once. In between, the recovery's own search
 * says of each tear what it finds.
 */
import { basename } from 'node:path';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import type { SeededRandom } from '../../src/base/random.ts';
import { BLOCK_HEADER_BYTES, blockBytes } from '../../src/ring/block-format.ts';
import { FIRST_BLOCK_POSITION } from '../../src/ring/geometry.ts';
import { FileNode, type Nodes, SECTOR_BYTES } from '../../src/testing/disk/nodes.ts';
import type { Survival } from '../../src/testing/disk/power-loss.ts';
import { findBlocks, type FoundBlock, type ScanIdentity } from '../../src/wal/scan.ts';
import { readSlotHeader } from '../../src/wal/slot-format.ts';
import { filesIn, LOG } from './footprint.ts';

/** How many draws in a row may bring nothing new. */
const MISSES_MAX = 64;
const NEW = 1;
const OLD = 0;

/** A sector that the write changes. */
interface Sector {
  /** In the file. */
  readonly position: number;
  /** What was there before, and what the write puts there. */
  readonly contents: readonly [Uint8Array, Uint8Array];
}

export class TornWrite {
  /** Of the blocks that it writes. */
  readonly compressedBlocks: number;
  readonly #path: string;
  readonly #number: number;
  readonly #file: FileNode;
  /** The file as the present tear leaves it. */
  readonly #image: Uint8Array;
  readonly #identity: ScanIdentity;
  readonly #sectors: readonly Sector[];
  /** Which of its contents each of the sectors has. */
  readonly #choices: Buffer;
  /** By sector of the file, how many of those that the write changes lie in front of it. */
  readonly #before: Uint32Array;
  /** Where the search begins, and the image up to where it ends: what lies around is the same in every tear. */
  readonly #from: number;
  readonly #searched: Uint8Array;

  private constructor(path: string, number: number, file: FileNode) {
    this.#path = path;
    this.#number = number;
    this.#file = file;
    this.#image = new Uint8Array(file.size);
    file.read(this.#image, 0);
    this.#identity = readSlotHeader(new DataView(this.#image.buffer));
    this.#sectors = changedSectors(file);
    this.#choices = Buffer.alloc(this.#sectors.length, NEW);
    this.#before = new Uint32Array(file.size / SECTOR_BYTES + 1);
    for (const { position } of this.#sectors) this.#before[position / SECTOR_BYTES + 1] = 1;
    this.#before.forEach((count, sector) => (this.#before[sector] = count + (this.#before[sector - 1] ?? 0)));
    const whole = findBlocks(this.#image, this.#identity);
    this.#sectors.forEach((_, index) => this.#choose(index, OLD));
    const gone = findBlocks(this.#image, this.#identity);
    const { unsynced } = file;
    this.compressedBlocks = whole.filter(({ stored }) => stored && unsynced.has(stored.position / PAGE_BYTES)).length;
    this.#from = this.#endInFront(whole);
    this.#searched = this.#image.subarray(0, this.#endBehind([...whole, ...gone]));
  }

  /** The one that was under way at a moment; `undefined` when there was none, or one that made a file. */
  static at(nodes: Nodes): TornWrite | undefined {
    for (const [name, number] of filesIn(nodes, LOG)) {
      const file = nodes.get(number);
      if (file?.kind === 'file' && isOverwritten(file)) return new TornWrite(`${LOG}/${name}`, number, file);
    }
    return undefined;
  }

  /** A loss that leaves all of the write, or nothing. */
  whole(survival: Survival, isThere: boolean): Survival {
    return {
      ...survival,
      page: (path, page, images) => (path === this.#path ? Number(isThere) : survival.page(path, page, images)),
    };
  }

  /** Whether a loss left the file that is written to. */
  isIn(remains: Nodes): boolean {
    return filesIn(remains, LOG).get(basename(this.#path)) === this.#number;
  }

  /** What a loss left, with the write torn as it is now. */
  on(remains: Nodes): Nodes {
    const file = new FileNode(this.#file);
    file.write(this.#image, 0);
    file.sync();
    file.frozen = true;
    return { get: (number) => (number === this.#number ? file : remains.get(number)) };
  }

  /**
   * Tears the write in another way each time: in all ways, or in so many by chance. The write is never whole and never
   * gone. Yields what recovery finds in the file: equal for tears that it takes for the same.
   */
  *tears(random: SeededRandom, most: number): Generator<string> {
    const { length } = this.#sectors;
    const ways = 2 ** length;
    const seen = new Set([OLD, NEW].map((choice) => Buffer.alloc(length, choice).toString('latin1')));
    for (let misses = 0; seen.size < Math.min(ways, most) && misses < MISSES_MAX;) {
      if (ways <= most) this.#next();
      else this.#draw(random);
      const tear = this.#choices.toString('latin1');
      misses = seen.has(tear) ? misses + 1 : 0;
      if (misses > 0) continue;
      seen.add(tear);
      yield this.#search();
    }
  }

  #search(): string {
    let found = '';
    const torn = new Set<number>();
    const noteTorn = (slotSequence: number): void => void torn.add(slotSequence);
    for (const block of findBlocks(this.#searched, this.#identity, noteTorn, this.#from)) {
      const { position, payloadBytes } = block.stored ?? block;
      const end = position + BLOCK_HEADER_BYTES + payloadBytes;
      const from = this.#before[position / SECTOR_BYTES];
      // Its content by what it is made of, not by its checksum, which might not have been looked at.
      found += `${position}:${this.#choices.toString('latin1', from, this.#before[Math.ceil(end / SECTOR_BYTES)])} `;
    }
    return found + [...torn].join();
  }

  /** Of the blocks that the file begins with, the end of the last in front of the write. */
  #endInFront(blocks: readonly FoundBlock[]): number {
    const first = this.#sectors[0]?.position ?? 0;
    let from = FIRST_BLOCK_POSITION;
    for (const block of blocks) {
      const { position, payloadBytes } = block.stored ?? block;
      const end = position + blockBytes(payloadBytes);
      if (position !== from || end > first) break;
      from = end;
    }
    return from;
  }

  /** The end of the write, and of blocks that begin in it: expanded, or the search would refuse them. */
  #endBehind(blocks: readonly FoundBlock[]): number {
    const last = this.#sectors.at(-1)?.position ?? 0;
    const ends = blocks.flatMap(({ position, payloadBytes, stored }) =>
      (stored?.position ?? position) <= last ? [position + blockBytes(payloadBytes)] : [],
    );
    return Math.max(PAGE_BYTES * (Math.floor(last / PAGE_BYTES) + 1), ...ends);
  }

  /** The next way: the choices are the digits of a number that counts up. */
  #next(): void {
    for (let index = 0; index < this.#sectors.length; index += 1) {
      const choice = 1 - (this.#choices[index] as number);
      this.#choose(index, choice);
      if (choice === NEW) return;
    }
  }

  /**
   * Each draw leaves its own share of the sectors, or of the pages; or one piece of the write is there, or is not, so
   * that of several blocks some are whole.
   */
  #draw(random: SeededRandom): void {
    const { length } = this.#sectors;
    const kind = random.below(4);
    if (kind < 2) {
      const [one, other] = [random.below(length), random.below(length)];
      const [from, to] = [Math.min(one, other), Math.max(one, other)];
      for (let index = 0; index < length; index += 1) this.#choose(index, index < from || index > to ? 1 - kind : kind);
      return;
    }
    const unit = kind === 2 ? SECTOR_BYTES : PAGE_BYTES;
    const eighths = 1 + random.below(7);
    let [bits, drawn] = [0, -1];
    for (let index = 0; index < length; index += 1) {
      const place = Math.floor((this.#sectors[index] as Sector).position / unit);
      if (place >> 5 !== drawn) [bits, drawn] = [coins(random, eighths), place >> 5];
      this.#choose(index, (bits >>> (place & 31)) & 1);
    }
  }

  #choose(index: number, choice: number): void {
    if (this.#choices[index] === choice) return;
    this.#choices[index] = choice;
    const { position, contents } = this.#sectors[index] as Sector;
    this.#image.set(contents[choice] as Uint8Array, position);
  }
}

/** Each bit is set with a probability of so many eighths. */
function coins(random: SeededRandom, eighths: number): number {
  let bits = 0;
  for (let digit = 0; digit < 3; digit += 1) {
    const coin = random.uint32();
    bits = (eighths >> digit) & 1 ? bits | coin : bits & coin;
  }
  return bits;
}

/** Whether pages behind the header were written to, once each, and nothing else is open about the file. */
function isOverwritten({ unsynced, lost, size, durableSize }: FileNode): boolean {
  if (unsynced.size === 0 || unsynced.has(0) || lost.size > 0 || size !== durableSize) return false;
  return [...unsynced.values()].every((images) => images.length === 2);
}

const ZEROS = new Uint8Array(PAGE_BYTES);

function changedSectors({ unsynced }: FileNode): Sector[] {
  const sectors: Sector[] = [];
  for (const [page, [before = ZEROS, after = ZEROS]] of [...unsynced].sort(([left], [right]) => left - right)) {
    for (let at = 0; at < PAGE_BYTES; at += SECTOR_BYTES) {
      const [old, written] = [before, after].map((image) => image.subarray(at, at + SECTOR_BYTES));
      if (old === undefined || written === undefined || Buffer.compare(old, written) === 0) continue;
      sectors.push({ position: page * PAGE_BYTES + at, contents: [old, written] });
    }
  }
  return sectors;
}
