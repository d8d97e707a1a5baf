/** Random moves with feeds for a pair of coordinators, to be mixed with those of `Moves`. */
import { INDEX_NAME_PREFIX } from '../../src/record/feed-definition.ts';
import { sampleBatches, sampleCommit, sampleRun } from '../../src/testing/coordinator/samples.ts';
import type { Move } from './coordinator-moves.ts';
import type { CoordinatorPair } from './coordinator-pair.ts';

const PREFIXES = ['', 'stream ', 'stream 1', 'stream 3', 'stream_'];

/** Declares a feed or finds it, does something with it, and compares its journal. */
export async function makeFeedMove(pair: CoordinatorPair, { a, b, c }: Move): Promise<void> {
  const { streamId } = (await pair.ask('declareFeed', `feed ${c % 3}`, PREFIXES[b % PREFIXES.length]!))!;
  const { firstPosition, nextPosition } = (await pair.ask('feedJournal', streamId, 0, 0))!;
  const key = (await pair.ask('reserveObjects', 1))!.keys[0]!;
  const offsets = new Map([['consumer', Math.max(0, nextPosition - (b % 3))]]);
  if (a % 10 === 9) await pair.ask('deleteStream', streamId);
  else if (a % 3 === 0) await pair.ask('storeOffsets', streamId, offsets);
  else if (a % 3 === 1) {
    const condition = c % 4 === 0 ? { expectedOffset: 1 } : {};
    const parts = [
      { streamId: 2, run: 1, ...condition },
      { streamId, offsets },
    ];
    await pair.ask('commitBatches', sampleBatches(key, [sampleRun(1, 0, 1), sampleRun(2, 0, 2)], [parts]));
  } else {
    const end = (await pair.ask('feedJournal', streamId, firstPosition, b % 20))!.pages.at(-1)?.nextPosition;
    // From 0, it is the move of a process that another has overtaken.
    const from = c % 5 === 0 ? 0 : firstPosition;
    if (end !== undefined) await pair.ask('commitObject', sampleCommit(key, [sampleRun(streamId, from, end - from)]));
  }
  await pair.ask('feedJournal', streamId, firstPosition, Infinity);
  await pair.ask('feedJournal', streamId, b % (nextPosition + 2), c % 20);
  await pair.ask('journalSizes');
  await pair.ask('streams', { prefix: INDEX_NAME_PREFIX });
}
