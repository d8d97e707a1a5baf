/** Builds librdkafka's integration tests from the npm package that contains them, in a folder that git ignores. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../support/child-processes.ts';

/** Many tests set broker addresses of their own. Read the chosen ones again before you change the version. */
const VERSION = '1.11.1';
const PACKAGE = `@confluentinc/kafka-javascript@${VERSION}`;
const SHA512 = 'jx2428jbVRA4IbRdRyypyn85BLuRGE07FeCnhnGn4AlW/UM8RShCs8EtK9/nr3qbDhxv3g/5+5qgufH2ilQ0Hw==';
const WITHOUT = ['curl', 'gssapi', 'ssl', 'lz4-ext', 'optimization', 'debug-symbols'];
const STEP_TIMEOUT = 30 * 60_000;

/** Returns the root of librdkafka's tree. Only the first call downloads and compiles. */
export async function buildLibrdkafka(jobs: number): Promise<string> {
  const root = fileURLToPath(new URL(`../../../.data/kafka-javascript-${VERSION}`, import.meta.url));
  const finished = join(root, 'built');
  if (existsSync(finished)) return root;
  process.stdout.write(`building ${PACKAGE} in ${root}\n`);
  rmSync(root, { recursive: true, force: true });
  mkdirSync(root, { recursive: true });
  const step = (...command: string[]): Promise<string> => run('env', ['-C', root, 'nice', ...command], STEP_TIMEOUT);

  const archive = (
    await step('npm', 'pack', '--silent', '--ignore-scripts', `--pack-destination=${root}`, PACKAGE)
  ).trim();
  const digest = createHash('sha512')
    .update(readFileSync(join(root, archive)))
    .digest('base64');
  if (digest !== SHA512) throw new Error(`${PACKAGE} must have the SHA-512 ${SHA512}, got ${digest}`);
  await step('tar', 'xzf', archive, '--strip-components=3', 'package/deps/librdkafka');
  await step(
    './configure',
    '--no-download',
    '--enable-zlib',
    '--enable-zstd',
    ...WITHOUT.map((part) => `--disable-${part}`),
  );
  await step('make', `-j${jobs}`, 'libs');
  await step('make', `-j${jobs}`, '-C', 'tests', 'build');
  writeFileSync(finished, '');
  return root;
}
