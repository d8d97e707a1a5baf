/** A sender whose ids have gaps sends and resends through two processes, while either deletes the stream. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { postgres as coordinatorOf } from '../../../src/postgres.ts';
import { serve } from '../../../src/server.ts';
import { atEnd } from '../../support/at-end.ts';
import { shortOrLong } from '../../support/length.ts';
import { newSchema } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { coded, StoreFolder, texts } from '../../support/test-store.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres && postgres.missing;

const steps = fc.record({
  through: fc.nat(1),
  action: fc.constantFrom('library', 'library', 'http', 'http', 'delete'),
  resent: fc.nat(3),
  /** From each new id to the one before it. */
  distances: fc.array(fc.integer({ min: 1, max: 3 }), { maxLength: 3 }),
});

async function duplicatesOverHttp(url: string, name: string, records: { publishingId: number; value: string }[]) {
  const response = await fetch(new URL(`/v1/streams/${name}/records`, url), {
    method: 'POST',
    headers: {
      'content-type': 'application/x-ndjson',
      'millrace-publisher': 'p',
      'millrace-publishing-id': String(records[0]?.publishingId),
    },
    body: records.map((record) => `${JSON.stringify(record)}\n`).join(''),
  });
  const text = await response.text();
  assert.equal(response.status, 200, text);
  return (JSON.parse(text) as { duplicates: number }).duplicates;
}

test('exactly the records that the stream has are duplicates', { skip }, async (t) => {
  assert.ok('bin' in postgres);
  const server = await PostgresServer.start(postgres.bin);
  atEnd(t, () => server.stop());
  const [folder, schema] = [new StoreFolder(t), newSchema()];
  const start = async () => {
    const place = { objects: folder.path('objects'), coordinator: coordinatorOf({ ...server.options, schema }) };
    const store = await folder.open({ wal: false, diskless: { interval: 1 }, compaction: false, ...place });
    const http = await serve(store, { host: '127.0.0.1', port: 0 });
    atEnd(t, () => http.close());
    return { store, url: http.url };
  };
  const processes = [await start(), await start()];
  let [histories, refusals] = [0, 0];
  await fc.assert(
    fc.property(fc.array(steps, { minLength: 15, maxLength: 25 }), async (history) => {
      const name = `s${(histories += 1)}`;
      const held = await Promise.all(processes.map(async ({ store }) => (await store.stream(name)).publisher('p')));
      const isStale = [false, false];
      let model: { publishingId: number; value: string }[] = [];
      for (const [step, { through, action, resent, distances }] of history.entries()) {
        const { store, url } = processes[through]!;
        if (action === 'delete') {
          await store.deleteStream(name);
          await store.stream(name);
          isStale.fill(true);
          model = [];
          continue;
        }
        const again = model.slice(Math.max(0, model.length - resent));
        let id = model.at(-1)?.publishingId ?? -1;
        const fresh = distances.map((distance) => ({ publishingId: (id += distance), value: `${step}/${id}` }));
        const records = [...again, ...fresh];
        if (records.length === 0) continue;
        if (action === 'library' && isStale[through] === true) {
          await assert.rejects(held[through]!.appendMany(records), coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
          held[through] = (await store.stream(name)).publisher('p');
          isStale[through] = false;
          refusals += 1;
        }
        const duplicates =
          action === 'http'
            ? await duplicatesOverHttp(url, name, records)
            : (await held[through]!.appendMany(records)).filter(({ duplicate }) => duplicate).length;
        assert.equal(duplicates, again.length);
        model.push(...fresh);
        assert.deepEqual(
          await texts((await store.stream(name)).read()),
          model.map(({ value }) => value),
        );
      }
    }),
    { numRuns: shortOrLong(6, 60) },
  );
  assert.ok(refusals > 0);
});
