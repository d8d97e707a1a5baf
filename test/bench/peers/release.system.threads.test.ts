import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { entryIn } from '../../../bench/paths.ts';
import { buildRelease } from '../../../bench/peers/release.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const skip = spawnSync('git', ['--version']).status !== 0 && 'git is not installed';

function folder(t: TestContext): string {
  const directory = temporaryDirectory();
  t.after(() => directory.remove());
  return directory.path;
}

/** Commits a project whose bundle is `text`. */
function commit(cwd: string, text: string): string {
  const settings = ['-c', 'user.name=test', '-c', 'user.email=test@example.com', '-c', 'commit.gpgSign=false'];
  const git = (...args: string[]): string => execFileSync('git', [...settings, ...args], { cwd, encoding: 'utf8' });
  mkdirSync(join(cwd, 'scripts'), { recursive: true });
  writeFileSync(
    join(cwd, 'scripts', 'prepare.mjs'),
    `import fs from 'node:fs';
    fs.mkdirSync('dist/bundle', { recursive: true });
    fs.writeFileSync('dist/bundle/index.js', '${text}');`,
  );
  git('init', '--quiet');
  git('add', '.');
  git('commit', '--message', text);
  return git('rev-parse', '--short', 'HEAD').trim();
}

suite('the reference', () => {
  test('is built from its commit, once', { skip }, (t) => {
    const [repository, parent, say] = [folder(t), folder(t), t.mock.fn()];
    const release = commit(repository, 'released');
    commit(repository, 'later');
    const checkout = buildRelease(repository, release, parent, say)!;
    assert.equal(readFileSync(entryIn(checkout), 'utf8'), 'released');
    assert.equal(buildRelease(repository, release, parent, say), checkout);
    assert.equal(say.mock.callCount(), 1);
  });

  test('is left out with a message where there is no history', (t) => {
    const [parent, say] = [folder(t), t.mock.fn<(text: string) => void>()];
    assert.equal(buildRelease(folder(t), 'abcdef0', parent, say), undefined);
    assert.match(say.mock.calls.at(-1)!.arguments[0], /going on without a reference.*--against/);
    assert.deepEqual(readdirSync(parent), []);
  });
});
