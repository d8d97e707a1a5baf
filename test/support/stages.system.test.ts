import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';

const STAGES = join(import.meta.dirname, '../../scripts/stages.sh');

/** Returns only when every process of the stages has ended, because each keeps their output open. */
function runStages(script: string, seconds: number): { status: number | null; stdout: string } {
  const env = { ...process.env, MILLRACE_STAGE_SECONDS: String(seconds) };
  const args = ['-c', `source "$0"; exec 3>&1; ${script}; summarize`, STAGES];
  const result = spawnSync('bash', args, { env, encoding: 'utf8', timeout: 120_000 });
  assert.ifError(result.error);
  return result;
}

test('a stage that times out fails and ends its children, also those that ignore SIGTERM', () => {
  const { status, stdout } = runStages(`stage hang sh -c '(trap "" TERM; sleep 150) & wait'`, 1);
  assert.equal(status, 1);
  assert.match(stdout, /hang TIMED OUT/);
});

test('an interrupt ends the running stages', () => {
  const beside = `start_stage beside sh -c "touch $logs/up; sleep 150"; until [ -e $logs/up ]; do sleep 0.01; done`;
  assert.equal(runStages(`${beside}; stage front sh -c "sleep 150 & kill -INT $$; wait"`, 150).status, 130);
});

test('a stage that fails beside others fails the run, and each is reported', () => {
  const beside = `start_stage bad sh -c 'echo why; exit 3'; start_stage good true`;
  const { status, stdout } = runStages(`${beside}; stage front true; finish_stages`, 150);
  assert.equal(status, 1);
  assert.match(stdout, /^why$/m);
  assert.match(stdout, /: front \d+s, bad FAILED \d+s, good \d+s\nfailed: bad\n$/);
});

test('stages that have finished are reported once, also if others start later', () => {
  const { status, stdout } = runStages(`start_stage a true; finish_stages; start_stage b true; finish_stages`, 150);
  assert.equal(status, 0);
  assert.match(stdout, /: a \d+s, b \d+s\n$/);
});
