/** Builds the last release from this checkout's git history, as the reference of a judged run. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { entryIn } from '../paths.ts';

/** 0.9.0. */
export const LAST_RELEASE = '4725cdce';

/** Returns a built checkout in `parent`, which later runs reuse, or says why there is none. */
export function buildRelease(
  repository: string,
  commit: string,
  parent: string,
  say: (text: string) => void,
): string | undefined {
  const checkout = join(parent, `millrace-${commit}`);
  if (existsSync(entryIn(checkout))) return checkout;
  say(`building the last release, ${commit}, in ${checkout}`);
  const cwd = mkdtempSync(`${checkout}-`);
  try {
    const options = { cwd, stdio: 'pipe' } as const;
    execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', repository, '.'], options);
    execFileSync('git', ['checkout', '--quiet', commit], options);
    execFileSync(process.execPath, [join('scripts', 'prepare.mjs')], options);
    renameSync(cwd, checkout);
    return checkout;
  } catch (error) {
    rmSync(cwd, { recursive: true, force: true });
    say(`going on without a reference; fetch the git history or pass --against. ${(error as Error).message.trim()}`);
    return undefined;
  }
}
