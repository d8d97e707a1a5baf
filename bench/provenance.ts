/** What it takes to repeat a run: the command, and the build that it measured. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CHECKOUT } from './paths.ts';

/** Quoted for a POSIX shell. */
export function commandOf(args: readonly string[]): string {
  const quoted = args.map((word) => (/^[\w./,=:@+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`));
  return ['npm run bench --', ...quoted].join(' ');
}

/** With the commit where the checkout has one, and `-dirty` where it differs from it. */
export function millraceVersion(checkout: string = CHECKOUT): string {
  const manifest = join(checkout, 'package.json');
  if (!existsSync(manifest)) return 'millrace of an unknown version';
  const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string };
  if (!existsSync(join(checkout, '.git'))) return `millrace ${version}`;
  const { status, stdout } = spawnSync('git', ['describe', '--always', '--dirty'], { cwd: checkout, encoding: 'utf8' });
  return status === 0 ? `millrace ${version} (${stdout.trim()})` : `millrace ${version}`;
}
