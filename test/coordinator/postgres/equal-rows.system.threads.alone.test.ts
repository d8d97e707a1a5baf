/** Commits that are judged from memory, and merges that are folded, write the rows that loading them would. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { KnownStreams } from '../../../src/backends/postgres/known-streams.ts';
import { ALL_STREAMS } from '../../../src/backends/postgres/loader.ts';
import { Session } from '../../../src/backends/postgres/session.ts';
import { STATE_TABLES } from '../../../src/backends/postgres/tables.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import type { CommitRun } from '../../../src/coordinator/coordinator.ts';
import { isMillraceError } from '../../../src/errors/millrace-error.ts';
import type { StreamConfig } from '../../../src/record/stream-config.ts';
import {
  mergedOutput,
  PLAIN,
  sampleBatches,
  sampleCommit,
  sampleRun,
} from '../../../src/testing/coordinator/samples.ts';
import { shortOrLong } from '../../support/length.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';

const found = findPostgres();
const SEEDS = shortOrLong(2, 12);
const STEPS = 250;
const STREAMS = 4;
const DAY = 86_400_000;
const TABLES = [...STATE_TABLES, 'inline_objects', 'feeds', 'feed_pages'];
const PUBLISHERS = ['p', 'q "\\', '@kafka-producer:1', '@kafka-producer:2'];
const CONFIGS: readonly StreamConfig[] = [
  PLAIN,
  { ...PLAIN, metadata: { owner: 'é' } },
  { ...PLAIN, retention: { deleteWhenEmpty: true, maxAge: 5_000 } },
  { ...PLAIN, deletionDeadline: 60_000 },
];

describe('the same history of two processes', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    assert.ok('bin' in found);
    server = await PostgresServer.start(found.bin);
  });
  after(() => server.stop());

  /** Returns each answer, and the rows after each step. */
  async function play(t: TestContext, seed: number, isShort: boolean): Promise<unknown[]> {
    // Without its doubts, a process also guesses where another has just written.
    const trusts = t.mock.method(KnownStreams.prototype, 'trusts', () => isShort);
    const schema = newSchema();
    const random = new SeededRandom(seed);
    const open = async (number: number) =>
      await openOn(server, { schema }, { reservationTtl: DAY / 2 }, new SeededRandom(number));
    const [usual, other] = [await open(1), await open(2)];
    const client = await server.connect();
    let now = 1_000_000;
    await client.query(`CREATE TABLE ${schema}.test_clock AS SELECT ${now}::bigint AS now;
      CREATE OR REPLACE FUNCTION ${schema}.wall_clock() RETURNS bigint LANGUAGE sql VOLATILE
        AS $$ SELECT now FROM ${schema}.test_clock $$; UPDATE ${schema}.clock SET now = 1`);
    await usual.enableInline();
    const ids: number[] = [];
    for (let index = 0; index < STREAMS; index += 1)
      ids.push((await usual.createStream(`s${index}`, PLAIN)).stream.streamId);
    let feedId = (await usual.declareFeed('first', 's1')).streamId;
    let publishingId = 0;
    let answeredKey: string | undefined;
    /** The next commit still names them. */
    const deleted: number[] = [];
    let keys: string[] = [];
    const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]!;
    const runOf = (streamId: number): CommitRun => {
      const run = sampleRun(streamId, 0, 1 + random.below(3));
      if (random.below(3) > 0) return run;
      const id = random.below(8) === 0 ? 0 : (publishingId += 1);
      const pendingId = {
        reference: pick(PUBLISHERS),
        previousId: undefined,
        firstId: id,
        publishingId: id,
        offset: 0,
      };
      return { ...run, publishers: [pendingId] };
    };
    const commit = async (who: typeof usual): Promise<unknown> => {
      const runs = [...ids.filter(() => random.below(3) > 0), ...deleted.splice(0)].map(runOf);
      if (keys.length === 0) keys = [...(await usual.reserveInline(1)).keys].slice(0, 20);
      const isInline = random.below(2) === 0;
      const key = isInline ? keys.shift()! : (await who.reserveObjects(1)).keys[0]!;
      const content = isInline ? { inline: { content: random.bytes(600), answeredKey } } : {};
      if (isInline) answeredKey = key;
      if (runs.length > 0 && random.below(2) === 0)
        return who.commitObject({ ...sampleCommit(key, runs, { relative: true }), ...content });
      const batches = runs.map(({ streamId }, run) => [
        { streamId, run, expectedOffset: random.below(8) === 0 ? 0 : undefined, offsets: offsetsOf() },
      ]);
      const position = random.below(4) === 0 ? [[{ streamId: feedId, offsets: new Map([['c', 0]]) }]] : [];
      return who.commitBatches({ ...sampleBatches(key, runs, [...batches, ...position]), ...content });
    };
    const offsetsOf = () => (random.below(3) === 0 ? new Map([[pick(['c', 'd']), random.below(5)]]) : undefined);
    const merge = async (who: typeof usual): Promise<unknown> => {
      const objects = await who.listObjects({ state: 'committed' });
      const inline = await who.listInline();
      const all = new Set([...objects, ...inline].map(({ key }) => key));
      const inputKeys = [...all].sort().filter(() => random.below(12) > 0);
      if (inputKeys.length === 0) return undefined;
      const job = (await who.claimJob('worker', { kind: 'merge', inputKeys, hints: {} }, DAY))!;
      const outputs = [mergedOutput(job, (await who.reserveObjects(1)).keys[0]!)];
      if (random.below(3) === 0) await trim(other);
      // A job with a range is not folded, and one that includes all streams is otherwise the same.
      return who.commitJob({ ...job, outputs, dropped: [], ...(isShort ? {} : { range: ALL_STREAMS }) });
    };
    const trim = async (who: typeof usual): Promise<unknown> => {
      const streamId = pick(ids);
      return who.trim(streamId, Math.max(0, (await who.streamTotals(streamId)).nextOffset - random.below(3)));
    };
    const rare: ((who: typeof usual) => Promise<unknown>)[] = [
      merge,
      merge,
      trim,
      (who) => who.configureStream(pick(ids), () => CONFIGS[publishingId % CONFIGS.length]!),
      (who) => who.storeOffsets(pick(ids), offsetsOf() ?? new Map([['c', undefined]])),
      async (who) => (feedId = (await who.declareFeed(`feed ${now}`, pick(['s', 's2']))).streamId),
      (who) => who.deleteStream(feedId),
      async (who) => {
        const index = random.below(STREAMS);
        await who.deleteStream(ids[index]!);
        deleted.push(ids[index]!);
        ids[index] = (await who.createStream(`s${index}-${now}`, PLAIN)).stream.streamId;
      },
    ];
    const dump = TABLES.map((name) => `ARRAY(SELECT row::text FROM ${schema}.${name} AS row ORDER BY 1) AS ${name}`);
    const rows = `SELECT ${dump.join()}, (SELECT max(now) FROM ${schema}.clock),
      ARRAY(SELECT concat(stream_id, reference) FROM ${schema}.consumer_stamps ORDER BY 1) AS stamps`;
    const story: unknown[] = [];
    for (let step = 0; step < STEPS; step += 1) {
      now += random.below(25) === 0 ? 0.6 * DAY : 1 + random.below(50);
      await client.query(`UPDATE ${schema}.test_clock SET now = ${now}`);
      const act = random.below(5) === 0 ? pick(rare) : commit;
      const answer = await act(random.below(act === commit ? 15 : 2) === 0 ? other : usual).catch((error: unknown) => {
        assert.ok(isMillraceError(error), String(error));
        keys = [];
        return error.message;
      });
      story.push({ step, answer, rows: (await client.query(rows)).rows });
    }
    assert.deepEqual(await usual.verify(), await other.verify());
    await Promise.all([usual.close(), other.close(), client.end()]);
    trusts.mock.restore();
    return story;
  }

  for (let seed = 1; seed <= SEEDS; seed += 1) {
    test(`leaves equal rows on both paths, with seed ${seed}`, async (t) => {
      const [guesses, changes] = [
        t.mock.method(Session.prototype, 'sendAhead'),
        t.mock.method(Session.prototype, 'change'),
      ];
      const folds = () =>
        changes.mock.calls.filter((call) => /runs" WHERE object_number/.test(call.arguments[1])).length;
      const loaded = await play(t, seed, false);
      assert.deepEqual([guesses.mock.callCount(), folds()], [0, 0]);
      const short = await play(t, seed, true);
      for (const [step, state] of short.entries()) assert.deepEqual(state, loaded[step]);
      const missed = guesses.mock.calls.filter((call) => (call.this as Session).hasMissed).length;
      const counts = { missed, held: guesses.mock.callCount() - missed, folds: folds() };
      assert.ok(counts.missed > 10 && counts.held > 10 && counts.folds > 0, JSON.stringify(counts));
      assert.doesNotMatch(server.log, /ERROR|WARNING/);
    });
  }
});
