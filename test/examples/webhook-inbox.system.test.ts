import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import { ROOT } from '../docs/snippets.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { StoreFolder } from '../support/test-store.ts';

/** What the small slots of a test store hold. */
const RECORD_BYTES_MAX = 57_344;

interface Inbox {
  post(path: string, body?: object): Promise<[number, unknown]>;
  stop(): Promise<void>;
}

async function startInbox(t: TestContext, dir: string, target: string): Promise<Inbox> {
  const child = spawn(process.execPath, [join(ROOT, 'examples/webhook-inbox.js'), dir, '0', target]);
  const [ended, errors] = [once(child, 'close'), text(child.stderr)];
  atEnd(t, async () => {
    child.kill('SIGKILL');
    await ended;
  });
  const greeting = String(await Promise.race([once(child.stdout, 'data'), errors]));
  const url = /^listening on (\S+)/.exec(greeting)?.[1] ?? assert.fail(greeting);
  return {
    post: async (path, body) => {
      const response = await fetch(url + path, { method: 'POST', body: JSON.stringify(body) });
      return [response.status, await response.json()];
    },
    stop: async () => {
      child.kill('SIGTERM');
      assert.deepEqual(await ended, [0, null], await errors);
    },
  };
}

test('the webhook inbox deduplicates, resumes after SIGTERM, and replays each dead letter once', async (t) => {
  const folder = new StoreFolder(t);
  await (await folder.open()).close();
  const seen: unknown[] = [];
  let isRepaired = false;
  const receiver = createServer((request, response) => {
    void json(request).then((event) => {
      const id = (event as { id: string } | null)?.id;
      seen.push(id);
      if (isRepaired || id === 'good') response.end();
      else if (id !== 'slow') response.writeHead(422).end();
    });
  });
  await once(receiver.listen(0, '127.0.0.1'), 'listening');
  atEnd(t, () => void receiver.close());
  const target = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;

  const first = await startInbox(t, folder.dir, target);
  for (const id of ['good', 'bad', 'large', 'slow']) {
    // The dead letter of the large one needs a note.
    const event = { id, customer: 'ada', text: 'x'.repeat(id === 'large' ? RECORD_BYTES_MAX - 100 : 0) };
    assert.deepEqual(await first.post('/events', event), [202, { duplicate: false }]);
  }
  for (const wrong of [undefined, {}, { id: '', customer: 'ada' }])
    assert.equal((await first.post('/events', wrong))[0], 400);
  await until('the slow delivery', async () => seen.includes('slow'));
  await first.stop();
  assert.deepEqual(seen.splice(0), ['good', 'bad', 'large', 'slow']);

  isRepaired = true;
  const second = await startInbox(t, folder.dir, target);
  assert.deepEqual(await second.post('/events', { id: 'good', customer: 'ada' }), [202, { duplicate: true }]);
  assert.deepEqual(await second.post('/replay'), [200, { replayed: 2 }]);
  assert.deepEqual(await second.post('/replay'), [200, { replayed: 0 }]);
  await until('the replayed events', async () => seen.includes('large'));
  await second.stop();
  assert.deepEqual(seen, ['slow', 'bad', 'large']);
  const dead = await (await folder.open({ readOnly: true })).stream('events-dead');
  assert.equal((await dead.info()).records, 3);
});
