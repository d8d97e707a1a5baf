/** Bugs of the coordinator in PostgreSQL that only its server shows. */
import { type PlantedBug, test } from '../bug.ts';

const LOADER = 'src/backends/postgres/loader.ts';
const CONCURRENCY = 'coordinator/postgres/concurrency';

export const POSTGRES_BUGS: readonly PlantedBug[] = [
  {
    name: 'row of a stream read without its lock',
    file: LOADER,
    source: `await this.#streams(ids, lock, (record) => {`,
    replacement: `await this.#streams(ids, '', (record) => {`,
    breaks: 'of processes that commit to a stream at once, each gets offsets of its own',
    caughtBy: test(
      CONCURRENCY,
      'all commit to the same streams, named in any order, and every record finds its offsets',
    ),
    needs: 'postgres',
  },
  {
    name: 'streams of a merge not pinned',
    file: LOADER,
    source: ' FOR KEY SHARE) AS pinned',
    replacement: ') AS pinned',
    breaks: 'no run dies between the loading and the commit of the job that replaces it',
    caughtBy: test('coordinator/postgres/merge-locks', 'holds back a trim'),
    needs: 'postgres',
  },
  {
    name: 'end of a remembered stream not checked',
    file: 'src/backends/postgres/guessed-commits.ts',
    source: `FOR NO KEY UPDATE), ',') = $2`,
    replacement: `FOR NO KEY UPDATE), ',') || $2 IS NOT NULL`,
    breaks: 'a commit that is judged from memory writes nothing after another process has changed its stream',
    caughtBy: test('coordinator/postgres/round-trips', 'two processes that take turns need two'),
    needs: 'postgres',
  },
  {
    name: 'sums of a merge trusted after a truncation',
    file: 'src/backends/postgres/folded-runs.ts',
    source: '?.epoch === epoch',
    replacement: '?.epoch !== epoch - 1',
    breaks: 'a merge brings back no record that was truncated before it took its locks',
    caughtBy: test('coordinator/postgres/folded-runs', 'notices a truncation within a run between its sums'),
    needs: 'postgres',
  },
  {
    name: 'server of a commit from memory not checked after its locks',
    file: 'src/backends/postgres/keep-time.ts',
    source: 'return session.guarded(',
    replacement: 'return String(',
    breaks: 'a commit that has waited for a restore is refused',
    caughtBy: test('coordinator/postgres/lost-commits', 'of a stream that has lost nothing that waits for a restore'),
    needs: 'postgres',
  },
  {
    name: 'another server trusted without a look',
    file: 'src/backends/postgres/lost-commit-guard.ts',
    source: 'this.#guard(this.#sequence === 0 ? undefined : this.#checkedNames())',
    replacement: 'this.#guard(undefined)',
    breaks: 'nothing is committed on top of records that a failover or a restore has undone',
    caughtBy: test('coordinator/postgres/lost-commits', 'a writer whose commit was undone commits nothing more'),
    needs: 'postgres',
  },
];
