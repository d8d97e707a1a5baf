/**
 * Follows a lane's log block by block through its slot generations, deciding each place by `BLOCK_TABLE`. Pure: it is
 * given the blocks that were found and answers which of them are the log.
 */
import { type Sliced, visit } from '../base/slices.ts';
import { blockBytes } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION } from '../ring/geometry.ts';
import { BLOCK_TABLE, type BlockFacts, decide, LOG_ENDS } from './recovery-table.ts';
import type { FoundBlock } from './scan.ts';

/** Rough costs in microseconds, by which sliced work decides when to let the event loop run. */
export const LIST_ITEM_WORK = 0.25;
const DECISION_WORK = 2;

/** The blocks found of one slot generation, by position. */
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
  /** Sequence of the intact block that the log goes on with. */
  readonly resumesWith: number;
  /** End of the corrupt bytes in the slot; `undefined` when they reach to its end. */
  readonly resumesAt: number | undefined;
}

export interface LogWalk {
  /** The blocks of the log, in order. */
  readonly blocks: readonly FoundBlock[];
  readonly corruptions: readonly Corruption[];
  /** Label of the row that ended the log. */
  readonly endedBy: string;
}

/**
 * The slot generations younger than `flushed`, oldest first and without a hole: one that left nothing is there without
 * blocks. Of each slot only its youngest slot generation is real, and of that only the blocks that no younger slot
 * generation has replaced: what lies behind a torn write is never part of the log again, for the log went on with the
 * same sequences elsewhere.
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

/**
 * Walks from block `firstBlock`. Behind a corruption the walk goes on at the next intact block, for a salvage to use.
 */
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
   * A younger slot generation begins with an intact block. What is left of this one in front of that block's sequence
   * is no remainder of a torn write, so the log went past it.
   */
  readonly complete: boolean;
  readonly here: FoundBlock | undefined;
  readonly position: number;
  readonly due: number;
}

/** Facts are computed when a row asks: most places are valid, and the search for proof behind them is linear. */
function factsAt({ slotGeneration, next, complete, here, position, due }: Place): BlockFacts {
  return {
    valid: here?.blockSequence === due,
    laterHere: here !== undefined && here.blockSequence > due,
    get durableBehind(): boolean {
      if (complete && intactFrom(slotGeneration.blocks, position, due) !== undefined) return true;
      // From the end: where anything proves it, the last block usually does.
      return slotGeneration.blocks.findLast((b) => b.writeStart > position && b.blockSequence > due) !== undefined;
    },
    get younger(): BlockFacts['younger'] {
      const first = firstOf(next);
      if (first === undefined || first.blockSequence < due) return 'none';
      return first.blockSequence === due ? 'continues' : 'skips';
    },
  };
}

/** The first block at or behind `position` that comes after block `due`. */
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

/** The block that a slot generation begins with, when it is intact. */
function firstOf(slotGeneration: SlotGeneration | undefined): FoundBlock | undefined {
  const first = slotGeneration?.blocks[0];
  return first?.position === FIRST_BLOCK_POSITION ? first : undefined;
}
