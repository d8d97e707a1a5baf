/** With the recipe for a chat's answer, a real browser gets each token once, through a lost connection and a reload. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { test } from 'node:test';
import { runInThisContext } from 'node:vm';
import type { Stream } from '../../src/index.ts';
import { atEnd } from '../support/at-end.ts';
import { startChromium } from '../support/chromium.ts';
import { openStore } from '../support/test-store.ts';
import { recipeWith } from './snippets.ts';

const [functions] = recipeWith('resume').split('const answer =');
const { keep, resume } = runInThisContext(`(() => { ${functions} return { keep, resume }; })()`) as {
  keep: (answer: Stream, tokens: AsyncIterable<string>) => Promise<void>;
  resume: (answer: Stream, request: Request) => Response;
};
const PAGE = `<script>
  const [source, seen] = [new EventSource('/events'), []];
  source.onmessage = ({ data }) => seen.push(JSON.parse(data)) && JSON.parse(data).end && source.close();
</script>`;

test('a browser resumes an answer, and learns that it has failed', async (t) => {
  const chromium = await startChromium();
  if ('missing' in chromium) {
    t.skip(chromium.missing);
    return;
  }
  atEnd(t, () => chromium.browser.close());
  const answer = await (await openStore(t)).stream('answer');
  const connections: ServerResponse[] = [];
  const server = createServer(({ url, headers }, response) => {
    if (url !== '/events') return void response.setHeader('content-type', 'text/html').end(PAGE);
    connections.push(response);
    const gone = new AbortController();
    const request = new Request('http://127.0.0.1', { headers: headers as never, signal: gone.signal });
    const events = resume(answer, request);
    // Without this line, the browser waits 3 s before it reconnects.
    response.setHeaders(events.headers).write('retry: 1\n\n');
    response.once('close', () => gone.abort());
    pipeline(events.body!, response).catch(() => request);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(t, () => server.close().closeAllConnections());
  const page = await chromium.browser.newPage();
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  async function* tokens() {
    yield* ['one', '\n\nid: 9\n'];
    await page.waitForFunction('seen.length === 2');
    connections[0]!.destroy();
    yield* ['', 'four'];
    throw new Error('the model has failed');
  }
  await assert.rejects(keep(answer, tokens()), /the model/);
  const expected = [...['one', '\n\nid: 9\n', '', 'four'].map((token) => ({ token })), { end: 'failed' }];
  for (const requests of [2, 3]) {
    await page.waitForFunction('source.readyState === EventSource.CLOSED');
    assert.deepEqual([await page.evaluate('seen'), connections.length], [expected, requests]);
    await page.reload();
  }
  assert.match(await resume(answer, new Request('http://127.0.0.1')).text(), /"failed"\}\n\n$/);
});
