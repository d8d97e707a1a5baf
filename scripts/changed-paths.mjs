/** What has changed since the last commit that passed the gate, which `.ci/passed` names. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Includes changes that are not committed. `undefined` without that file, that commit or git. */
export function changedPaths(root) {
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' });
  try {
    const commit = readFileSync(join(root, '.ci/passed'), 'utf8').trim();
    // A name such as HEAD moves on with the changes.
    if (!/^[0-9a-f]{40}$/.test(commit)) return undefined;
    const tracked = git('diff', '--name-only', '--no-renames', '--relative', '-z', commit, '--');
    return (tracked + git('ls-files', '--others', '--exclude-standard', '-z')).split('\0').slice(0, -1);
  } catch {
    return undefined;
  }
}
