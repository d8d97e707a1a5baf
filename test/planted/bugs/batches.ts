/** Bugs of conditional appends and atomic batches. */
import { type PlantedBug, test } from '../bug.ts';

const ATOMIC = 'the records and offsets of a batch are stored together or not at all';
const ONE_WINS = 'of racing writers exactly one wins';

export const BATCH_BUGS: readonly PlantedBug[] = [
  {
    name: 'batch written with a block for each append',
    file: 'src/append/atomic-batch.ts',
    source: `    const block = producer.blockSequence;
    for (const { stream, group } of this.appends) {`,
    replacement: `    let block = producer.blockSequence;
    for (const { stream, group } of this.appends) {
      producer.closeBlock();
      block = producer.blockSequence;`,
    breaks: ATOMIC,
    caughtBy: test(
      'faults/campaign',
      'keep their total after every power loss in compressed writes and on a full ring',
    ),
  },
  {
    name: 'condition judged ahead of the appends that wait',
    file: 'src/append/conditional-append.ts',
    source: `!lane.hasQueue && `,
    replacement: '',
    breaks: ONE_WINS,
    caughtBy: test('store/model', 'a condition counts the appends that wait for room in the ring'),
  },
  {
    name: 'offsets of a refused batch stored',
    file: 'src/coordinator/commands/batch-placement.ts',
    source: `if (refusal === undefined && offsets !== undefined`,
    replacement: `if (offsets !== undefined`,
    breaks: ATOMIC,
    caughtBy: test('faults/campaign', 'keep their total after every power loss without a WAL and on a full ring'),
  },
  {
    name: 'refusal of a batch forgotten in a repeated commit',
    file: 'src/coordinator/commands/commit-batches.ts',
    source: `const reason = REFUSAL_REASONS[code - 1];`,
    replacement: `const reason = undefined;`,
    breaks: ONE_WINS,
    caughtBy: test('coordinator/embedded-coordinator', 'gives the first answer and changes nothing'),
  },
];
