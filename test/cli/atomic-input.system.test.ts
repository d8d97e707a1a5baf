/** Input that is stored atomically: its encodings, and the heap that it takes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { atEnd } from '../support/at-end.ts';
import { finished, MAIN, nextLines, runCli } from './cli-process.ts';
import { storeWith } from './store-fixture.ts';

test('batch decodes UTF-16 and gzip, and warns of an expired timestamp', async (t) => {
  const fixture = await storeWith({ s: [] });
  atEnd(t, () => fixture.remove());
  await runCli(['configure', fixture.store, 's', '--max-age', '1d']);
  const text = JSON.stringify({ appends: [{ stream: 's', records: [{ value: 'é', timestamp: 1e12 }] }] });
  for (const [offset, input] of [Buffer.from(`\ufeff${text}`, 'utf16le'), gzipSync(text)].entries()) {
    const { stdout, stderr } = await runCli(['batch', fixture.store], input);
    assert.equal(stdout, `batch committed; first offsets: ${offset}\n`, stderr);
    assert.match(stderr, /is older than/);
  }
});

test('serve keeps the records of concurrent atomic requests outside its heap', async (t) => {
  const fixture = await storeWith({});
  atEnd(t, () => fixture.remove());
  const child = spawn(process.execPath, ['--max-old-space-size=48', MAIN, 'serve', `${fixture.store}2`, '--port', '0']);
  const [line = ''] = await nextLines(child, 1);
  const ended = finished(child);
  atEnd(t, async () => {
    child.kill('SIGKILL');
    await ended;
  });
  const post = async (path: string, type: string, body: string): Promise<number> => {
    const url = `${/http:[\d/.:]+\d/.exec(line)?.[0]}/v1/${path}`;
    const response = await fetch(url, { method: 'POST', headers: { 'content-type': type }, body });
    await response.arrayBuffer();
    return response.status;
  };
  const records = Array<string>(120_000).fill('{"key":"k","value":"v"}');
  const append = (name: string): Promise<number> =>
    post(`streams/${name}/records?create=true&expectedOffset=0`, 'application/x-ndjson', records.join('\n'));
  assert.deepEqual(await Promise.all([append('a'), append('b')]), [200, 200]);
  const batch = `{"appends":[{"stream":"a","records":[${records.join(',')}]}]}`;
  assert.deepEqual(await Promise.all([0, 1].map(() => post('batch', 'application/json', batch))), [200, 200]);
});
