/** Bugs of the commits of Kafka groups. */
import { type PlantedBug, test } from '../bug.ts';

const KEPT = 'a group resumes at its last acknowledged commit';

export const KAFKA_COMMIT_BUGS: readonly PlantedBug[] = [
  {
    name: 'commit answered before it is durable',
    file: 'src/products/kafka/commits/log.ts',
    source: 'await batch.commit();',
    replacement: 'void batch.commit();',
    breaks: KEPT,
    caughtBy: test('kafka/commits/commits', 'a repeated commit is not written, but waits for the first'),
  },
  {
    name: 'commit log trusted after a failed write',
    file: 'src/products/kafka/commits/log.ts',
    source: `this.#checkpoint = undefined;
      throw error;`,
    replacement: 'throw error;',
    breaks: KEPT,
    caughtBy: test('kafka/commits/commits', 'a write with an unknown outcome'),
  },
  {
    name: 'truncated commit log taken for whole',
    file: 'src/products/kafka/commits/recovery.ts',
    source: ' && epoch === checkpoint.epoch',
    replacement: '',
    breaks: KEPT,
    caughtBy: test('kafka/commits/log', 'a log that is truncated'),
  },
];
