/**
 * Decides which of the valid blocks in a lane's files form its log, by applying the rules in `BLOCK_TABLE` at each
 * position where the next block is expected, or *due*. It does no I/O.
 *
 * The walk must tell a torn write, which it drops, from corruption of acknowledged blocks, which it reports. An invalid
 * block is corrupt if a valid block's write start lies after it, because it was durable before that write began.
 * Recording the durable position elsewhere would cost a second sync for each write. Failing whenever a valid block
 * follows an invalid one would refuse to open after an ordinary power loss, because the pages of one write can reach
 * the disk in any order.
 */
import { type Sliced, visit } from '../base/slices.ts';
import { blockBytes } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION } from '../ring/geometry.ts';
import { BLOCK_TABLE, type BlockFacts, decide, LOG_ENDS } from './recovery-table.ts';
import type { FoundBlock } from './scan.ts';

/** Roughly the microseconds spent on one item of a list, and on one decision by `BLOCK_TABLE`. */
export const LIST_ITEM_WORK = 0.25;
const DECISION_WORK = 2;

/** The valid blocks of one slot generation, in order of position. */
export interface SlotGeneration {
  readonly slotSequence: number;
  readonly blocks: readonly FoundBlock[];
}

/** A place where the log is corrupt: acknowledged blocks are missing there. */
export interface Corruption {
  readonly label: string;
  readonly slotSequence: number;
  readonly position: number;
  /** Sequence of the first missing block. */
  readonly blockSequence: number;
  /** Sequence of the valid block with which the log continues after the corruption. */
  readonly resumesWith: number;
  /** The position at which the corrupt bytes end, or `undefined` if they reach the end of the slot. */
  readonly resumesAt: number | undefined;
}

export interface LogWalk {
  /** The blocks of the log, in order. */
  readonly blocks: readonly FoundBlock[];
  readonly corruptions: readonly Corruption[];
  /** The label of the rule in `BLOCK_TABLE` that ended the log. */
  readonly endedBy: string;
}

/**
 * Groups the blocks of each slot into the slot generations after `flushed`, oldest first. A slot generation that left
 * no valid block is listed as empty, if a newer one left any. Only the newest slot generation of each slot counts. A
 * block is also dropped if a newer slot generation has a block with the same or a lower block sequence. The dropped
 * block is the remnant of a torn write, after which the lane used its block sequence again.
 */
export function slotGenerationsOf(slots: readonly (readonly FoundBlock[])[], flushed: number): SlotGeneration[] {
  const bySequence = new Map<number, readonly FoundBlock[]>();
  let newest = flushed;
  for (const blocks of slots) {
    const youngest = blocks.reduce((most, block) => Math.max(most, block.slotSequence), -1);
    if (youngest <= flushed) continue;
    const slotGeneration = blocks.filter((block) => block.slotSequence === youngest);
    bySequence.set(youngest, slotGeneration);
    newest = Math.max(newest, youngest);
  }
  const slotGenerations: SlotGeneration[] = [];
  let replacedFrom = Infinity;
  for (let slotSequence = newest; slotSequence > Math.max(flushed, newest - slots.length); slotSequence -= 1) {
    const found = bySequence.get(slotSequence) ?? [];
    const blocks = found.filter((block) => block.blockSequence < replacedFrom);
    replacedFrom = found.reduce((least, block) => Math.min(least, block.blockSequence), replacedFrom);
    slotGenerations.push({ slotSequence, blocks });
  }
  return slotGenerations.reverse();
}

/** Walks the log from block `firstBlock`. After a corruption it continues at the next valid block, for a salvage. */
export function* walkLog(slotGenerations: readonly SlotGeneration[], firstBlock: number): Sliced<LogWalk> {
  const blocks: FoundBlock[] = [];
  const corruptions: Corruption[] = [];
  let due = firstBlock;
  let endedBy = LOG_ENDS;
  const youngest = slotGenerations.findLastIndex((slotGeneration) => firstOf(slotGeneration) !== undefined);
  for (const [index, slotGeneration] of slotGenerations.entries()) {
    const next = slotGenerations[index + 1];
    const byPosition = new Map<number, FoundBlock>();
    yield* visit(slotGeneration.blocks, LIST_ITEM_WORK, (block) => byPosition.set(block.position, block));
    let position = FIRST_BLOCK_POSITION;
    for (;;) {
      yield DECISION_WORK;
      const here = byPosition.get(position);
      const row = decide(
        BLOCK_TABLE,
        factsAt({ slotGeneration, next, complete: index < youngest, here, position, due }),
      );
      if (row.then === 'accept' && here !== undefined) {
        blocks.push(here);
        due += 1;
        position += blockBytes(here.payloadBytes);
        continue;
      }
      endedBy = row.label;
      if (row.then !== 'corrupt') break;
      const { slotSequence } = slotGeneration;
      const intact = intactFrom(slotGeneration.blocks, position, due);
      const resumesWith = intact?.blockSequence ?? firstOf(next)?.blockSequence ?? due;
      const resumesAt = intact?.position;
      corruptions.push({ label: row.label, slotSequence, position, blockSequence: due, resumesWith, resumesAt });
      due = resumesWith;
      if (resumesAt === undefined) break;
      position = resumesAt;
    }
  }
  return { blocks, corruptions, endedBy };
}

interface Place {
  readonly slotGeneration: SlotGeneration;
  readonly next: SlotGeneration | undefined;
  /**
   * Whether a newer slot generation begins with a valid block. `slotGenerationsOf` has then dropped the remnants of any
   * torn write from this one, so all its remaining blocks were durable.
   */
  readonly complete: boolean;
  readonly here: FoundBlock | undefined;
  readonly position: number;
  readonly due: number;
}

/**
 * Collects the facts that `BLOCK_TABLE` tests. Two are getters, because a valid block needs neither, and
 * `durableBehind` may search all blocks of the slot generation.
 */
function factsAt({ slotGeneration, next, complete, here, position, due }: Place): BlockFacts {
  return {
    valid: here?.blockSequence === due,
    laterHere: here !== undefined && here.blockSequence > due,
    get durableBehind(): boolean {
      if (complete && intactFrom(slotGeneration.blocks, position, due) !== undefined) return true;
      // Look for a block whose write began after this position. Search backwards, since the last block has the highest
      // write start.
      return slotGeneration.blocks.findLast((b) => b.writeStart > position && b.blockSequence > due) !== undefined;
    },
    get younger(): BlockFacts['younger'] {
      const first = firstOf(next);
      if (first === undefined || first.blockSequence < due) return 'none';
      return first.blockSequence === due ? 'continues' : 'skips';
    },
  };
}

/** Returns the first block at or after `position` whose sequence is higher than `due`. */
function intactFrom(blocks: readonly FoundBlock[], position: number, due: number): FoundBlock | undefined {
  let low = 0;
  let high = blocks.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((blocks[middle] as FoundBlock).position < position) low = middle + 1;
    else high = middle;
  }
  while (low < blocks.length && (blocks[low] as FoundBlock).blockSequence <= due) low += 1;
  return blocks[low];
}

/** Returns the block at the very start of a slot generation, if that block is valid. */
function firstOf(slotGeneration: SlotGeneration | undefined): FoundBlock | undefined {
  const first = slotGeneration?.blocks[0];
  return first?.position === FIRST_BLOCK_POSITION ? first : undefined;
}
