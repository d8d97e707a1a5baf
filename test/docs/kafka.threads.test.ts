import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { APIS } from '../../src/products/kafka/network/messages.ts';
import { pageAt, ROOT } from './snippets.ts';

suite('the Kafka docs', () => {
  test('list every request with its versions', () => {
    const page = readFileSync(join(ROOT, 'docs/internals/decisions/kafka.md'), 'utf8');
    const entries = APIS.map(({ name, versions }) => ` ${name} ${[...new Set(versions)].join('–')}`);
    assert.deepEqual(
      entries.filter((entry) => !page.includes(entry)),
      [],
    );
  });

  test('have a recipe that passes, and lets its process end', () => {
    const input = pageAt('docs/reference/kafka.md').snippets.find(({ code }) => code.includes('serveKafka'))?.code;
    const options = {
      cwd: ROOT,
      input,
      encoding: 'utf8',
      env: { ...process.env, NODE_TEST_CONTEXT: undefined },
    } as const;
    const { status, stdout, stderr } = spawnSync(process.execPath, ['--input-type=module'], options);
    assert.equal(status, 0, stdout + stderr);
    assert.match(stdout, /pass 1\b/);
  });
});
