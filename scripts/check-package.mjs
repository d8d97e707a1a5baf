/**
 * `npm run check:package`: packs the package as it would be published, asks publint and attw about the tarball, and
 * uses it from an empty project, in JavaScript, in TypeScript and from the command line. Then installs it from a
 * git URL, which must give the same files. `--no-git` leaves that out, and with it a second build.
 */
import { deepStrictEqual } from 'node:assert';
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ROOT } from './paths.mjs';
import { prepare } from './prepare.mjs';
import { runNode, runNpm } from './run-command.mjs';

/** Compiled modules and documents are small; the bound catches fixtures, data files or source maps that slipped in. */
const UNPACKED_BYTES_MAX = 8 * 1024 * 1024;
/** How far the installed size may be from what the README says: dependencies have releases, too. */
const SIZE_TOLERANCE = 0.1;

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
/** What a user can import: the package itself and its subpaths, but those that run something. */
const entries = Object.keys(manifest.exports)
  .filter((path) => !path.endsWith('.json') && !path.startsWith('./workers/') && path !== './cli')
  .map((path) => manifest.name + path.slice(1));

/** The first program of the README: it needs the worker threads, the WebAssembly and the files of the package. */
const readme = readFileSync(join(ROOT, 'README.md'), 'utf8');
const program = /```ts\n(.*?)```/s.exec(readme)[1];
/** What the README says that this program prints. */
const programOutput = /```text\n(.*?)```/s.exec(readme)[1];

const checksGit = !process.argv.includes('--no-git');

await prepare();
const folder = mkdtempSync(join(tmpdir(), `${manifest.name}-package-`));
const project = join(folder, 'project');
try {
  await checkPackage();
  const sources = checksGit ? 'a tarball and from git' : 'a tarball';
  console.log(`package: installed from ${sources}, imported (${entries.join(', ')}), type checked and run`);
} catch (error) {
  console.error(`package: ${error.message}`);
  process.exitCode = 1;
} finally {
  rmSync(folder, { recursive: true, force: true });
}

async function checkPackage() {
  const tarball = pack();
  await step('publint', runNode([tool('publint', 'src/cli.js'), 'run', tarball, '--strict']));
  await step(
    'attw',
    runNode([
      tool('@arethetypeswrong/cli', 'dist/index.js'),
      tarball,
      '--ignore-rules',
      'cjs-resolves-to-esm',
      '--no-color',
    ]),
  );

  const fromTarball = await installAndRun(tarball, '--ignore-scripts');
  checkFigures();
  checkLinks(join(project, 'node_modules', manifest.name));

  linkDevelopmentPackages();
  write('entries.mjs', entries.map((entry) => `await import('${entry}');`).join('\n'));
  await step('import', runNode(['entries.mjs'], { cwd: project }));
  write('entries.ts', entries.map((entry, index) => `export * as entry${index} from '${entry}';`).join('\n'));
  write('tsconfig.json', JSON.stringify({ compilerOptions: consumerOptions(), files: ['entries.ts'] }));
  await step('types', runNode([tool('typescript', 'bin/tsc'), '-p', '.'], { cwd: project }));

  if (checksGit) deepStrictEqual(await installAndRun(commitWorkingTree()), fromTarball);
}

/** Installs into an empty project, runs the README's program and the CLI, and returns the package's file names. */
async function installAndRun(source, ...flags) {
  rmSync(project, { recursive: true, force: true });
  mkdirSync(project);
  write('package.json', JSON.stringify({ private: true, type: 'module' }));
  const install = ['install', source, ...flags, '--omit=peer', '--no-audit', '--no-fund', '--prefer-offline'];
  // As a setting, because npm 10 does not know the flag.
  write('.npmrc', 'allow-git=root\n');
  await step(`install of ${source}`, runNpm(install, { cwd: project }));
  write('readme.mjs', program);
  const output = execFileSync(process.execPath, ['readme.mjs'], { cwd: project, encoding: 'utf8', timeout: 300_000 });
  if (output !== programOutput) throw new Error(`the README example printed ${JSON.stringify(output)}`);
  await step('command line', runNode([join('node_modules', '.bin', manifest.name), '--help'], { cwd: project }));
  return readdirSync(join(project, 'node_modules', manifest.name), { recursive: true }).sort();
}

/** Returns the URL of a temporary repository with the files as they are now, committed here or not. */
function commitWorkingTree() {
  const repository = join(folder, 'repository.git');
  // Within a git hook these variables would point to the developer's own repository and index.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('GIT_')));
  const git = (...args) => execFileSync('git', ['--git-dir', repository, ...args], { cwd: ROOT, env });
  const author = ['-c', 'user.name=check', '-c', 'user.email=check@example.invalid'];
  git('init', '--quiet', '--bare');
  git('--work-tree', ROOT, 'add', '--all');
  git('--work-tree', ROOT, ...author, 'commit', '--quiet', '--no-gpg-sign', '--no-verify', '--message=check');
  return `git+${pathToFileURL(repository)}`;
}

/** Packs into the temporary folder and returns the path of the tarball. */
function pack() {
  const npm = process.env.npm_execpath;
  // npm 10 runs `prepare` despite --ignore-scripts; in the foreground its banner would precede the JSON.
  const args = ['pack', '--json', '--ignore-scripts', '--foreground-scripts=false', '--pack-destination', folder];
  const options = { cwd: ROOT, encoding: 'utf8' };
  const output = npm ? execFileSync(process.execPath, [npm, ...args], options) : execFileSync('npm', args, options);
  // An array, or from npm 12 on an object by name.
  const [packed] = Object.values(JSON.parse(output));
  console.log(`package: ${packed.filename}, ${packed.entryCount} files, ${packed.unpackedSize} bytes unpacked`);
  if (packed.unpackedSize > UNPACKED_BYTES_MAX)
    throw new Error(`the unpacked package exceeds ${UNPACKED_BYTES_MAX} bytes: check for unintended files`);
  return join(folder, packed.filename);
}

/** The README says what an installation brings. */
function checkFigures() {
  if (process.platform !== 'linux' || process.arch !== 'x64') {
    console.log('package: skipping the install size check, because the README figure is for Linux x64');
    return;
  }
  const modules = join(project, 'node_modules');
  const installed = JSON.parse(readFileSync(join(modules, '.package-lock.json'), 'utf8'));
  const packages = Object.keys(installed.packages).length;
  const files = readdirSync(modules, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const bytes = files.reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0);
  const found = `${packages} packages, ${(bytes / 1e6).toFixed(1)} MB`;
  const [said, saidPackages, saidMegabytes] = /(\d+) packages, ([\d.]+) MB/.exec(readme);
  const difference = Math.abs(bytes / (1e6 * Number(saidMegabytes)) - 1);
  if (packages !== Number(saidPackages) || difference > SIZE_TOLERANCE) {
    throw new Error(`the install size is ${found}, but the README says ${said}`);
  }
  console.log(`package: the install size is ${found}`);
}

/** What the shipped documents link to is shipped. */
function checkLinks(installed) {
  const pages = readdirSync(installed, { recursive: true }).filter((path) => path.endsWith('.md'));
  const dead = pages.flatMap((page) => {
    const text = readFileSync(join(installed, page), 'utf8');
    const targets = [...text.matchAll(/\]\((?![a-z]+:|#)([^)#\s]+)/g)].map(([, target]) => target);
    return targets
      .filter((target) => !existsSync(join(installed, dirname(page), target)))
      .map((to) => `${page}: ${to}`);
  });
  if (dead.length > 0) throw new Error(`broken links in the package:\n${dead.join('\n')}`);
}

async function step(name, running) {
  const code = await running;
  if (code !== 0) throw new Error(`${name} failed with exit code ${code}`);
}

function tool(packageName, file) {
  return join(ROOT, 'node_modules', packageName, file);
}

function write(file, content) {
  writeFileSync(join(project, file), content);
}

/** Optional peers and type packages, from this checkout: what a user of the subpaths would have installed. */
function linkDevelopmentPackages() {
  const types = Object.keys(manifest.devDependencies).filter((name) => name.startsWith('@types/'));
  for (const name of [...Object.keys(manifest.peerDependencies), ...types]) {
    const link = join(project, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    rmSync(link, { recursive: true, force: true });
    symlinkSync(join(ROOT, 'node_modules', name), link, 'junction');
  }
}

/** Strict on purpose: `skipLibCheck` would hide what is wrong with our own declarations. */
function consumerOptions() {
  return {
    target: 'es2023',
    lib: ['es2023', 'es2024.sharedmemory'],
    module: 'nodenext',
    // The default of TypeScript: what the declarations need, they name themselves.
    types: [],
    strict: true,
    exactOptionalPropertyTypes: true,
    noEmit: true,
    skipLibCheck: false,
  };
}
