/** Makes the syncs of a child process take longer, as on a cloud volume. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { SOURCES } from '../../paths.ts';
import { absenceOf } from '../servers/program.ts';

/** Why syncs cannot be slowed here; `undefined` when they can. */
export function slowSyncsAbsence(): string | undefined {
  return process.platform === 'linux' ? absenceOf({ name: 'cc', packageName: 'gcc' }) : 'slow syncs need Linux';
}

/** Compiles the preload into `dir`, and returns the child's environment. */
export function slowSyncs(dir: string, delay: number): NodeJS.ProcessEnv {
  const library = join(dir, 'slow-disk.so');
  // The loader would only warn, and the run would go on at full speed.
  if (/[ :]/.test(library)) throw new Error(`--dir must have no space or colon for LD_PRELOAD, got ${dir}`);
  execFileSync('cc', ['-O2', '-shared', '-fPIC', '-o', library, join(SOURCES, 'slow-disk.c')]);
  // io_uring would bypass the preload.
  return { ...process.env, LD_PRELOAD: library, SLOW_SYNC_MS: String(delay), UV_USE_IO_URING: '0' };
}
