/** Who may import whom: the rank rule of docs/internals/architecture.md. */
import ts from 'typescript';
import { importsOf } from './imports.ts';
import { type SourceFile, type Violation, violationAt, walk } from './repository.ts';

/** Folders of `src`, lowest first. */
const RANKS: readonly (readonly string[])[] = [
  ['base', 'errors', 'limits', 'metrics', 'units'],
  ['codec', 'ring', 'thread'],
  ['record'],
  ['wal', 'memtable', 'segment', 'object', 'coordinator'],
  ['flush', 'compaction', 'backup/target'],
  ...['append', 'text', 'read'].map((name) => [name]),
  ...['tracking', 'publishers', 'stream'].map((name) => [name]),
  ['feeds', 'read-only', 'search'],
  ['offsets'],
  ['deletion'],
  ...['directory', 'threads', 'config', 'ownership', 'maintenance', 'producers'].map((name) => [`store/${name}`]),
  ...['recovery', 'writer', 'space', 'tail', 'stats'].map((name) => [`store/${name}`]),
  ['backup'],
  ['backup/replica'],
  ['store'],
  ['store/open'],
  ['backends/postgres', 'backends/s3'],
  ['index', 'testing'],
  ['products/consume', 'products/lines', 'products/report'],
  ...['server', 'kafka', 'command', 'client', 'load', 'cli'].map((name) => [`products/${name}`]),
];

/** Each folder in these has a rank of its own. */
const GROUPS: readonly string[] = ['backends', 'backup', 'products', 'store'];

/** The one import of a backend by the engine: a worker loads it when a descriptor names it. */
const BACKEND_LOADER = { from: 'src/object/open-descriptor.ts', to: 'src/backends/s3/s3-object-store.ts' };

/** What is built on the engine. `src/server.ts` is the entry of `src/products/server`. */
const PRODUCTS = /^src\/(server\.ts$|products\/)/;

/** `millrace dump` prints the stored formats, so it has to know them. */
const BOUNDARY_EXCEPTION = /^src\/products\/cli\/dump(\.ts$|\/)/;

/** All that products may import of the engine. A path that ends in a slash is a folder. */
const BOUNDARY: readonly string[] = [
  // The public entries, and the operations that only products have.
  'src/index.ts',
  'src/objects.ts',
  'src/postgres.ts',
  'src/s3.ts',
  'src/internal.ts',
  // Basic utilities, which know nothing of a store.
  'src/base/',
  'src/errors/',
  'src/limits/',
  'src/metrics/',
  'src/units/',
  'src/text/',
  'src/codec/checksum.ts',
  'src/codec/foreign-checksums.ts',
  'src/codec/line-memory.ts',
  'src/thread/worker-files.ts',
  'src/thread/worker-options.ts',
];

/** Members that would lead a product to the coordinator, to runs or to cursors without an import. */
const ENGINE_MEMBERS: readonly string[] = ['readParts', 'stateIn', 'storedRuns', 'findRuns'];

/** The runs that a watch has seen. Each of the two names alone is free. */
const SEEN_RUNS = /\bseen[?!]?\.found$/;

/** The parts that `src/internal.ts` must not hand on. `unless-gone.ts` only catches an error. */
const ENGINE_PARTS = /^src\/((ring|wal|memtable|segment|flush)\/|coordinator\/(?!unless-gone)|read\/.*cursor)/;

/**
 * The folders of `src/compaction`, lowest first. `.` stands for the files directly in it. `rewrite` runs on a worker,
 * so it ranks below all that needs the coordinator.
 */
const COMPACTION_ORDER: readonly string[] = ['common', 'rewrite', 'view', 'plan', 'job', '.'];

const INNER_ORDERS: Readonly<Record<string, readonly string[]>> = { compaction: COMPACTION_ORDER };

/** The ground and the entries of the engine are one layer each: its folders may know each other, but form no cycle. */
const RANKS_OF_ONE_LAYER: readonly number[] = [0, RANKS.findIndex((folders) => folders.includes('index'))];

/** What lies outside `src`, and what each may import there. */
const TOP_LEVEL: Readonly<Record<string, readonly string[]>> = {
  src: ['src'],
  workers: ['workers', 'src'],
  wasm: ['wasm', 'src'],
  bench: ['bench', 'src', 'workers', 'wasm', 'test'],
  test: ['test', 'src', 'workers', 'wasm', 'bench'],
  examples: ['examples', 'src'],
};

const FILE_SYSTEM_MODULES = /^(node:)?fs(\/promises)?$/;
const FILE_SYSTEM_USERS = new RegExp(
  [
    String.raw`^src\/base\/(address-space|collect-garbage|inherit-owner|journal|thread-priority)\.ts$`,
    String.raw`^src\/base\/node-(file-system|options)\.ts$`,
    String.raw`^src\/products\/(cli|command|load)\/`,
    String.raw`^src\/base\/(descriptors|pinned-files|remove|platform)\.ts$`,
    String.raw`^src\/products\/server\/assets\.ts$`,
    String.raw`^src\/store\/directory\/lock`,
    String.raw`^src\/base\/fence\.ts$`,
    String.raw`^src\/thread\/entry-check\.ts$`,
  ].join('|'),
);

/** Imports that go up or sideways, out of the sources, or past the file system interface. */
export function rankViolations(files: readonly SourceFile[]): Violation[] {
  return files.flatMap((file) =>
    importsOf(file).flatMap(({ node, specifier, target, kind }) => {
      if (kind === 'url') return [];
      const reason = target === undefined ? whyNotModule(file.path, specifier) : whyNotFile(file.path, target);
      return reason === undefined ? [] : [violationAt(file, node, `imports ${target ?? specifier}: ${reason}`)];
    }),
  );
}

/** Where a product reaches the engine past its boundary. */
export function boundaryViolations(files: readonly SourceFile[]): Violation[] {
  const products = files.filter(({ path }) => PRODUCTS.test(path) && !BOUNDARY_EXCEPTION.test(path));
  const internal = files.filter(({ path }) => path === 'src/internal.ts');
  return [...products.flatMap(reachesPastBoundary), ...internal.flatMap(handedOnParts)];
}

function reachesPastBoundary(file: SourceFile): Violation[] {
  const found = importsOf(file).flatMap(({ node, target }) =>
    target === undefined || isOpenToProducts(target)
      ? []
      : [violationAt(file, node, `imports ${target}: use a public entry, or an operation of src/internal.ts`)],
  );
  const refuse = (node: ts.Node, name: string): void => {
    found.push(violationAt(file, node, `${name} is the engine's own: add an operation to src/internal.ts`));
  };
  walk(file, (node) => {
    if (ts.isPropertyAccessExpression(node) && SEEN_RUNS.test(node.getText())) refuse(node, 'seen.found');
    if (!ts.isIdentifier(node) && !ts.isStringLiteralLike(node)) return;
    if (ENGINE_MEMBERS.includes(node.text)) refuse(node, node.text);
  });
  return found;
}

function handedOnParts(file: SourceFile): Violation[] {
  return importsOf(file)
    .filter(({ target = '' }) => ENGINE_PARTS.test(target))
    .map(({ node }) => violationAt(file, node, 'hands on a part of the engine: name an operation instead'));
}

function isOpenToProducts(target: string): boolean {
  if (PRODUCTS.test(target)) return !target.startsWith('src/products/cli/dump/');
  return BOUNDARY.some((path) => (path.endsWith('/') ? target.startsWith(path) : target === path));
}

/** Source folders that have no rank yet. */
export function foldersWithoutRank(paths: readonly string[]): string[] {
  const folders = paths.filter((path) => path.startsWith('src/')).map(folderOf);
  return [...new Set(folders)].filter((folder) => rankOf(folder) < 0);
}

function whyNotModule(from: string, specifier: string): string | undefined {
  if (!from.startsWith('src/') || !FILE_SYSTEM_MODULES.test(specifier) || FILE_SYSTEM_USERS.test(from))
    return undefined;
  return 'files are reached through the FileSystem of src/base/file-system.ts';
}

function whyNotFile(from: string, to: string): string | undefined {
  const fromTop = topLevelOf(from);
  const toTop = topLevelOf(to);
  // The codecs are the one place that knows how WebAssembly is loaded.
  if (from.startsWith('src/codec/') && toTop === 'wasm') return undefined;
  if (TOP_LEVEL[fromTop]?.includes(toTop) !== true) return `${fromTop}/ may not know ${toTop}/`;
  if (toTop !== 'src') return undefined;
  const toRank = rankOf(folderOf(to));
  if (fromTop === 'wasm') return toRank === 0 ? undefined : 'wasm/ may import rank 0 only';
  return fromTop === 'src' ? whyNotRank(from, to) : undefined;
}

function whyNotRank(from: string, to: string): string | undefined {
  if (from === BACKEND_LOADER.from && to === BACKEND_LOADER.to) return undefined;
  if (folderOf(from) === folderOf(to)) return whyNotWithin(folderOf(from), from, to);
  const fromRank = rankOf(folderOf(from));
  const toRank = rankOf(folderOf(to));
  if (toRank < 0) return `${folderOf(to)} has no rank`;
  if (toRank < fromRank) return undefined;
  if (toRank > fromRank) return `rank ${fromRank} may not import rank ${toRank}; move what both need below them`;
  if (RANKS_OF_ONE_LAYER.includes(fromRank)) return undefined;
  return `folders of rank ${fromRank} may not know each other; a higher rank joins them`;
}

function whyNotWithin(parent: string, from: string, to: string): string | undefined {
  const order = INNER_ORDERS[parent];
  if (order === undefined) return undefined;
  const [importer = '', imported = ''] = [from, to].map((path) => path.split('/').slice(2, -1).at(0) ?? '.');
  const unknown = [importer, imported].find((folder) => !order.includes(folder));
  if (unknown !== undefined) return `${parent}/${unknown} has no rank`;
  if (order.indexOf(imported) <= order.indexOf(importer)) return undefined;
  return `${parent}/${importer} may not import ${parent}/${imported}, which ranks higher`;
}

function rankOf(folder: string): number {
  return RANKS.findIndex((folders) => folders.includes(folder));
}

/** A file directly in `src` is an entry of the package, like the index. That of the server belongs to it. */
function folderOf(path: string): string {
  if (path === 'src/server.ts') return 'products/server';
  const folders = path.split('/').slice(1, -1);
  return folders.slice(0, GROUPS.includes(folders[0] ?? '') ? 2 : 1).join('/') || 'index';
}

function topLevelOf(path: string): string {
  return path.split('/')[0] ?? '';
}
