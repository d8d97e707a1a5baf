import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { appendSeconds, replaySeconds } from '../../bench/objects/json-log.ts';

const dir = mkdtempSync(join(tmpdir(), 'millrace-bench-json-log-'));
after(() => {
  rmSync(dir, { recursive: true });
});

test('the JSON log replays every group, and refuses another count', async () => {
  const path = join(dir, 'log');
  appendSeconds(path, [{ key: 'a\nb' }, { key: 'c' }]);
  appendSeconds(path, [{ key: 'd' }]);
  await replaySeconds(path, 3);
  await assert.rejects(replaySeconds(path, 4), /found 3 entries/);
});
