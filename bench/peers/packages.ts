/** The peers' packages: they are installed beside this folder's package.json and nowhere else. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CHECKOUT } from '../paths.ts';

/** The sources of this folder: packages are not compiled. */
const FOLDER: string = join(CHECKOUT, 'bench', 'peers');
export const MANIFEST: string = join(FOLDER, 'package.json');
/** Holds the version of Node's addon interface that the packages were installed for. */
const ABI: string = join(FOLDER, 'node_modules', '.abi');

/** Loads a package. Its types are not known here: adapters state the part that they use. */
export function loadPackage<Package>(name: string): Package {
  return createRequire(MANIFEST)(name) as Package;
}

/** As `loadPackage`, for an ES module. */
export function importPackage<Package>(name: string): Promise<Package> {
  return import(pathToFileURL(createRequire(MANIFEST).resolve(name)).href) as Promise<Package>;
}

/** `undefined` when it is not installed. */
export function installedVersion(name: string): string | undefined {
  const path = join(FOLDER, 'node_modules', name, 'package.json');
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as { version: string }).version : undefined;
}

/**
 * Installs the packages when one is not there in the version of the manifest, or was installed for another Node. Their
 * install scripts fetch or compile native addons.
 */
export function ensurePackages(): void {
  const { dependencies } = JSON.parse(readFileSync(MANIFEST, 'utf8')) as { dependencies: Record<string, string> };
  const fits = !existsSync(ABI) || readFileSync(ABI, 'utf8') === process.versions.modules;
  const missing = Object.entries(dependencies).filter(([name, version]) => !fits || installedVersion(name) !== version);
  if (missing.length === 0) return;
  const names = missing.map(([name]) => name).join(', ');
  process.stderr.write(`${names} not installed for this Node; running npm ci in bench/peers\n`);
  const options = { cwd: FOLDER, stdio: 'inherit', shell: process.platform === 'win32' } as const;
  const { status } = spawnSync('npm', ['ci', '--no-audit', '--no-fund', '--loglevel=error'], options);
  if (status !== 0) throw new Error(`npm ci failed in bench/peers with exit code ${status ?? 'unknown'}`);
  writeFileSync(ABI, process.versions.modules);
}
