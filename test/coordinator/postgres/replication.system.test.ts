/** Under synchronous replication, nothing is acknowledged or deleted on the strength of rows that the standby lacks. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import type { PostgresOptions } from '../../../src/backends/postgres/options.ts';
import { open, type Store } from '../../../src/index.ts';
import { postgres as coordinatorOf } from '../../../src/postgres.ts';
import {
  commitRuns,
  makeStream,
  mergedOutput,
  PLAIN,
  reserveKey,
  sampleCommit,
  sampleRun,
} from '../../../src/testing/coordinator/samples.ts';
import { until } from '../../support/child-processes.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { collect } from '../../support/test-store.ts';
import { trimRuns } from '../../support/retention.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;
const WAITING = `FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = $1`;

type Question = (coordinator: Coordinator) => Promise<unknown>;
/** Makes a change to a stream of five records in the object `key`, and returns a call whose answer rests on it. */
type Case = (first: Coordinator, streamId: number, key: string) => Promise<Question>;

const again = async (first: Coordinator, question: Question): Promise<Question> => {
  await question(first);
  return question;
};
const deleted = (question: (coordinator: Coordinator, streamId: number, key: string) => Promise<unknown>): Case => {
  return async (first, streamId, key) => {
    await first.deleteStream(streamId);
    return (coordinator) => question(coordinator, streamId, key);
  };
};

const CASES: Readonly<Record<string, Case>> = {
  'an object commit': async (first, streamId) => {
    const commit = sampleCommit(await reserveKey(first), [sampleRun(streamId, 5, 1)]);
    return again(first, (coordinator) => coordinator.commitObject(commit));
  },
  'a commit that is judged from memory': async (first, streamId) => {
    const commit = sampleCommit(await reserveKey(first), [sampleRun(streamId, 5, 1)]);
    return (coordinator) => coordinator.commitObject(commit);
  },
  'a job commit': async (first, _, key) => {
    const job = (await first.claimJob('w', { kind: 'rewrite', inputKeys: [key], hints: {} }, 600_000))!;
    const outputs = [mergedOutput(job, await reserveKey(first))];
    return again(first, (coordinator) => coordinator.commitJob({ ...job, outputs, dropped: [] }));
  },
  'an abort': async (first) => {
    const key = await reserveKey(first);
    return again(first, (coordinator) => coordinator.abortObject(key));
  },
  'a creation': (first) => again(first, (coordinator) => coordinator.createStream('b', PLAIN)),
  'a deletion': (first, streamId) => again(first, (coordinator) => coordinator.deleteStream(streamId)),
  'a trim': (first, streamId) => again(first, (coordinator) => coordinator.trim(streamId, 3)),
  'a configuration': (first, streamId) => again(first, (each) => each.configureStream(streamId, () => PLAIN)),
  'a stored offset': (first, streamId) => again(first, (each) => each.storeOffsets(streamId, new Map([['c', 2]]))),
  'an offset of a deleted stream': deleted((coordinator, streamId) => {
    return assert.rejects(coordinator.storeOffsets(streamId, new Map()), { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
  }),
  'the objects to delete': deleted((coordinator) => coordinator.objectsToDelete(10)),
  'the garbage to delete early': deleted((coordinator) => coordinator.listObjects({ state: 'deleting' })),
  'an orphan': async (first, streamId, key) => {
    await first.deleteStream(streamId);
    await first.confirmDeleted([key]);
    return (coordinator) => coordinator.classifyKeys([key]);
  },
};

describe('PostgreSQL with a synchronous standby', { skip }, () => {
  const objects = temporaryDirectory();
  let primary: PostgresServer;
  let standby: PostgresServer;
  before(async () => {
    if ('bin' in postgres) primary = await PostgresServer.start(postgres.bin);
    standby = await primary.startStandby();
  });
  after(() => Promise.all([primary.stop(), standby.stop()]).finally(() => objects.remove()));

  const isWaiting = async (name: string): Promise<boolean> => {
    return (await primary.query(`SELECT ${WAITING}`, [name])).length > 0;
  };
  const setStandbys = async (names: string): Promise<void> => {
    await primary.script(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
    await primary.script('SELECT pg_reload_conf()');
  };
  /** The standby is stopped. A setting takes a moment to hold: it does when a commit waits. */
  const requireStandby = async (): Promise<void> => {
    await setStandbys('*');
    await until('a commit that waits', async () => {
      let isOver = false;
      const probe = primary.script(`SET application_name = probe; SELECT pg_logical_emit_message(true, '', '')`);
      void probe.finally(() => (isOver = true));
      await until('the probe', async () => isOver || isWaiting('probe'));
      const cancelled = await primary.query(`SELECT pg_cancel_backend(pid) ${WAITING}`, ['probe']);
      await probe;
      return cancelled.length > 0;
    });
  };
  /** Resolves when a session of that name waits for the standby, and fails if the call is answered instead. */
  const assertWaits = async (name: string, call: Promise<unknown>, what: string): Promise<void> => {
    let isAnswered = false;
    const note = (): boolean => (isAnswered = true);
    call.then(note, note);
    await until(`the wait of ${what}`, async () => isAnswered || isWaiting(name));
    assert.ok(!isAnswered, `${what} was answered without the standby`);
  };
  /** Closed after the test, once nothing waits for the standby. */
  const closing = <Opened extends Coordinator | Store>(context: TestContext, opened: Opened): Opened => {
    context.after(() => setStandbys('').then(() => opened.close()));
    return opened;
  };
  const openCoordinator = async (context: TestContext, options: PostgresOptions): Promise<Coordinator> => {
    return closing(context, await openOn(primary, options, { deleteGrace: 0 }));
  };
  /** Returns what opens one new store, as often as it is called. */
  const sharedStore = (): ((server: PostgresServer, applicationName: string) => Promise<Store>) => {
    const schema = newSchema();
    const options = { wal: false, compaction: false, diskless: { interval: 5 } } as const;
    return (server, applicationName) => {
      const coordinator = coordinatorOf({ ...server.options, schema, applicationName });
      return open({ ...options, objects: join(objects.path, schema), coordinator });
    };
  };

  test('every answer that rests on an unreplicated commit waits, and idle maintenance does not', async (context) => {
    await standby.halt('fast');
    const prepared = [];
    for (const [what, prepare] of Object.entries(CASES)) {
      const schema = newSchema();
      const coordinator = await openCoordinator(context, { schema, applicationName: schema });
      const streamId = await makeStream(coordinator, 'a');
      const question = await prepare(coordinator, streamId, await commitRuns(coordinator, [sampleRun(streamId, 0, 5)]));
      prepared.push({ what, schema, ask: () => question(coordinator) });
    }
    const idle = await openCoordinator(context, { schema: newSchema() });
    const streamId = await makeStream(idle, 'a');
    await requireStandby();
    const calls = prepared.map(({ ask }) => ask());
    for (const [index, { what, schema }] of prepared.entries()) await assertWaits(schema, calls[index]!, what);
    await Promise.all([idle.expire(), trimRuns(idle), idle.confirmDeleted([]), idle.findStream('a')]);
    await Promise.all([idle.objectsToDelete(10), idle.listObjects({ state: 'deleting' }), idle.correctClock()]);
    assert.equal(await idle.publisherMark(streamId, 'p'), undefined);
    await standby.restart();
    await Promise.all(calls);
  });

  test('garbage that cannot be deleted is confirmed once', async (context) => {
    const coordinator = await openCoordinator(context, { schema: newSchema() });
    const key = await reserveKey(coordinator);
    await coordinator.abortObject(key);
    await standby.halt('fast');
    await requireStandby();
    await standby.restart();
    assert.deepEqual(await coordinator.objectsToDelete(10), [key]);
    await standby.halt('fast');
    assert.deepEqual(await coordinator.objectsToDelete(10), [key]);
    await standby.restart();
  });

  test('a commit whose wait is cancelled, terminated or given up is not acknowledged', async (context) => {
    const schema = newSchema();
    await primary.script('ALTER ROLE postgres SET client_min_messages = error');
    const coordinator = await openCoordinator(context, { schema, applicationName: schema, resolveTimeout: 240_000 });
    await primary.script('ALTER ROLE postgres RESET ALL');
    const hurried = await openCoordinator(context, {
      schema,
      statementTimeout: 1_500,
      lockTimeout: 50,
      resolveTimeout: 1,
    });
    const runs = [sampleRun(await makeStream(coordinator, 'a'), 0, 1)];
    const commit = sampleCommit(await reserveKey(coordinator), runs);
    await standby.halt('fast');
    await requireStandby();
    const call = coordinator.commitObject(commit);
    for (const end of ['pg_cancel_backend', 'pg_terminate_backend']) {
      await assertWaits(schema, call, 'a commit');
      const [ended] = await primary.query<{ pid: number }>(`SELECT pid, ${end}(pid) ${WAITING}`, [schema]);
      const same = `SELECT ${WAITING} AND pid = $2`;
      await until('the end of the wait', async () => (await primary.query(same, [schema, ended?.pid])).length === 0);
    }
    await assertWaits(schema, call, 'a commit');
    await assert.rejects(hurried.createStream('b', PLAIN), /whether a commit took effect/);
    await standby.restart();
    assert.equal((await call).replayed, true);
  });

  test('a configuration that was left in doubt is not found before the standby has it', async (context) => {
    const schema = newSchema();
    const coordinator = await openCoordinator(context, { schema, applicationName: schema, resolveTimeout: 1 });
    const streamId = await makeStream(coordinator, 'a');
    await commitRuns(coordinator, [sampleRun(streamId, 0, 1)]);
    await standby.halt('fast');
    await requireStandby();
    let isOver = false;
    const configuring = coordinator.configureStream(streamId, (config) => ({ ...config, deletionDeadline: 5 }));
    const refused = assert.rejects(configuring, /whether a commit took effect/).finally(() => (isOver = true));
    await until('the end of all attempts', async () => {
      await primary.query(`SELECT pg_cancel_backend(pid) ${WAITING}`, [schema]);
      return isOver;
    });
    await refused;
    const finding = coordinator.findStream('a');
    await assertWaits(schema, finding, 'a lookup');
    await standby.restart();
    assert.equal((await finding)?.config.deletionDeadline, 5);
  });

  test('a role that waits for the standby to apply its commits keeps doing so', async (context) => {
    const schema = newSchema();
    await primary.script('ALTER ROLE postgres SET synchronous_commit = remote_apply');
    const coordinator = await openCoordinator(context, { schema, applicationName: schema });
    await primary.script(`ALTER ROLE postgres RESET ALL;
      ALTER TABLE ${schema}.streams ADD setting text DEFAULT current_setting('synchronous_commit')`);
    await makeStream(coordinator, 'a');
    assert.deepEqual(await primary.query(`SELECT setting FROM ${schema}.streams`), [{ setting: 'remote_apply' }]);
  });

  test('a store that finds a stream made, or deleted, waits for the standby', async (context) => {
    await standby.halt('fast');
    const openStore = sharedStore();
    const first = closing(context, await openStore(primary, 'first'));
    await Promise.all([first.stream('made'), first.stream('deleted').then(() => first.deleteStream('deleted'))]);
    const maker = closing(context, await openStore(primary, 'maker'));
    const deleter = closing(context, await openStore(primary, 'deleter'));
    await requireStandby();
    const [making, deleting] = [maker.stream('made'), deleter.deleteStream('deleted')];
    await assertWaits('maker', making, 'a creation');
    await assertWaits('deleter', deleting, 'a deletion');
    await standby.restart();
    assert.deepEqual([(await making).name, await deleting], ['made', false]);
  });

  test('an append and its duplicate wait through a crash of the primary, and survive promotion', async (context) => {
    const openStore = sharedStore();
    const writer = closing(context, await openStore(primary, 'writer'));
    const publisher = (await writer.stream('a')).publisher('p');
    await publisher.append(0, 'first');
    const other = closing(context, await openStore(primary, 'other'));
    await standby.halt('fast');
    await requireStandby();
    const appended = publisher.append(1, 'second');
    await assertWaits('writer', appended, 'an append');
    await primary.halt('immediate');
    await primary.restart();
    await assertWaits('writer', appended, 'a replayed append');
    // The replay holds no lock that a reader of the last id needs.
    const duplicate = (await other.stream('a')).publisher('p').append(1, 'second');
    await assertWaits('other', duplicate, 'a duplicate');
    await standby.restart();
    assert.deepEqual(await appended, { offset: 1, duplicate: false });
    assert.deepEqual(await duplicate, { offset: 1, duplicate: true });
    await standby.promote();
    const promoted = await openStore(standby, 'promoted');
    const records = await collect((await promoted.stream('a')).read()).finally(() => promoted.close());
    assert.deepEqual(
      records.map(({ value }) => String(value)),
      ['first', 'second'],
    );
  });
});
