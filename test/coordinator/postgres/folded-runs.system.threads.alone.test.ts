/** The commit of a merge leaves its runs in the server, and judges them as strictly as if it had loaded them. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { Excerpt } from '../../../src/backends/postgres/excerpt.ts';
import { Loader } from '../../../src/backends/postgres/loader.ts';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import type { JobRun } from '../../../src/coordinator/job.ts';
import {
  allRuns,
  commitRuns,
  makeStream,
  mergedOutput,
  reserveKey,
  sampleRun,
  truncate,
} from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';

const found = findPostgres();

describe('a folded merge', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    assert.ok('bin' in found);
    server = await PostgresServer.start(found.bin);
  });
  after(() => server.stop());

  /** Leases objects that each hold two records of the streams 1 and 2. `between` runs after the first. */
  async function lease(t: TestContext, objects: number, between?: (coordinator: Coordinator) => Promise<unknown>) {
    const coordinator = await openOn(server, { schema: newSchema() });
    atEnd(t, () => coordinator.close());
    const runs = [
      sampleRun(await makeStream(coordinator, 'a'), 0, 2),
      sampleRun(await makeStream(coordinator, 'b'), 0, 2),
    ];
    const inputKeys: string[] = [];
    while (inputKeys.length < objects) {
      if (inputKeys.push(await commitRuns(coordinator, runs, { relative: true })) === 1) await between?.(coordinator);
    }
    const job = (await coordinator.claimJob('worker', { kind: 'merge', inputKeys, hints: {} }, 600_000))!;
    const output = mergedOutput(job, await reserveKey(coordinator));
    const commit = (change = (run: JobRun): JobRun => run) =>
      coordinator.commitJob({ ...job, outputs: [{ ...output, runs: output.runs.map(change) }], dropped: [] });
    const ends = async (streamId: number): Promise<number[]> => {
      assert.deepEqual(await coordinator.verify(), []);
      return (await allRuns(coordinator, streamId)).map(({ endOffset }) => endOffset);
    };
    return { coordinator, commit, ends };
  }

  test('handles one run for each stream, however many it replaces', async (t) => {
    for (const objects of [4, 40]) {
      const { commit, ends } = await lease(t, objects);
      const added = t.mock.method(Excerpt.prototype, 'addRuns');
      await commit();
      assert.equal(added.mock.calls.flatMap((call) => call.arguments[0]).length, 2);
      added.mock.restore();
      assert.deepEqual([await ends(1), await ends(2)], [[2 * objects], [2 * objects]]);
      assert.deepEqual(await commit(), { replayed: true });
    }
  });

  const WRONG: Readonly<Record<string, (run: JobRun) => JobRun>> = {
    'leaves out a parent': (run) => ({ ...run, parents: run.parents.toSpliced(1, 1) }),
    'swaps two parents': (run) => ({ ...run, parents: run.parents.with(1, run.parents[2]!).with(2, run.parents[1]!) }),
    'names a parent of another stream too': (run) => {
      const other = { ...run.parents[1]!, byteOffset: 64 };
      return run.streamId === 2 ? { ...run, parents: [...run.parents, other] } : run;
    },
    'starts late': (run) => ({ ...run, firstOffset: 1, records: run.records - 1 }),
    'ends early': (run) => ({ ...run, nextOffset: run.nextOffset - 1, records: run.records - 1 }),
  };
  for (const [what, change] of Object.entries(WRONG)) {
    test(`is refused if an output ${what}`, async (t) => {
      const { commit, ends } = await lease(t, 4);
      await assert.rejects(commit(change), { code: 'ERR_MILLRACE_CONFLICT' });
      assert.deepEqual(await ends(1), [2, 4, 6, 8]);
    });
  }

  test('is refused if a run without records lies between its parents', async (t) => {
    const { commit } = await lease(t, 3, (each) => commitRuns(each, [sampleRun(1, 0, 0)], { relative: true }));
    await assert.rejects(commit(), { code: 'ERR_MILLRACE_CONFLICT' });
  });

  const CHANGES: Readonly<Record<string, readonly [(coordinator: Coordinator) => Promise<unknown>, number]>> = {
    'a trim within a run': [(coordinator) => coordinator.trim(1, 1), 8],
    'a trim of whole runs': [(coordinator) => coordinator.trim(1, 4), 8],
    'a truncation within a run': [(coordinator) => truncate(coordinator, { streamId: 1, nextOffset: 7, epoch: 1 }), 7],
    'the deletion of another stream': [(coordinator) => coordinator.deleteStream(2), 8],
  };
  for (const [what, [change, end]] of Object.entries(CHANGES)) {
    test(`notices ${what} between its sums and its locks`, async (t) => {
      const { coordinator, commit, ends } = await lease(t, 4);
      const pin = t.mock.method(Loader.prototype, 'pinStreams', async function (this: Loader, ids: readonly number[]) {
        pin.mock.restore();
        await change(coordinator);
        return this.pinStreams(ids);
      });
      await commit();
      assert.deepEqual(await ends(1), [end]);
    });
  }
});
