import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';

const MODULE = new URL('../../src/wal/compression-state.ts', import.meta.url).href;
const PROGRAM = `import(${JSON.stringify(MODULE)}).then(({ WAL_COMPRESSION_MODES, mayCompress }) =>
  console.log(WAL_COMPRESSION_MODES.filter(mayCompress).join()))`;
const skip = process.platform !== 'linux' && 'only Linux reports the limit';

test('under an address-space limit, the WAL is compressed only on request', { skip }, () => {
  const script = 'ulimit -v 200000000 && exec "$0" -e "$1"';
  assert.equal(execFileSync('sh', ['-c', script, process.execPath, PROGRAM], { encoding: 'utf8' }), 'always\n');
});
