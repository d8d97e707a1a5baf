/**
 * Makes of the compiled modules the files that are published: `dist/bundle`, flat, as `docs/guides/deploying.md` lays
 * out a bundled program. A module costs a process half a millisecond, however small it is, and there are hundreds
 * (docs/internals/decisions/packaging.md). What package.json exports is bundled together, so that each class exists
 * once; a worker is a process of its own in that respect, and bundled by itself.
 */
import { appendFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { NARROW_BARRELS } from './bundle-barrels.mjs';
import { inLayers } from './bundle-layers.mjs';
import { filesBelow, ROOT } from './paths.mjs';

/** Relative to the repository. */
const BUNDLE = 'dist/bundle';
/** Programs of tests that are started very often, each by itself. Their workers are those of the bundle. */
const PROGRAMS = 'dist/programs';
const STARTED_OFTEN = ['test/kill/child.ts', 'test/kill/producer.worker.ts', 'test/support/store-child.ts'];
/** Entries that load without the bulk of the engine. */
const LIGHT_ENTRIES = ['cli', 'objects', 'postgres', 's3', 'server'];
/** Read at run time: where they lie in `dist`, and which of them. */
const ASSETS = [
  { folder: 'dist/wasm', files: /^kernel\/.*\.wasm$/ },
  { folder: 'dist/src/products/server', files: /^dashboard\/.*\.(html|css|svg|js)$/ },
];

const OPTIONS = {
  absWorkingDir: ROOT,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node26',
  // What is loaded only when it is used stays apart: optional peers, commands, jobs.
  splitting: true,
  packages: 'external',
  legalComments: 'none',
  // For debugging here. The package has none, and a bundler of a user would miss those that a file names.
  sourcemap: 'external',
  sourcesContent: false,
  metafile: true,
  logLevel: 'warning',
  // Those of `inLayers` only place modules in chunks.
  logOverride: { 'ignored-bare-import': 'silent' },
};

/** Modules that name files by where they lie among the compiled ones, and what that becomes within the bundle. */
const PLACES = [
  { filter: /[\\/]thread[\\/]worker-files\.[jt]s$/, compiled: '../../workers/', bundled: '' },
  { filter: /[\\/]wasm[\\/]kernel\.[jt]s$/, compiled: 'kernel/${', bundled: 'kernel/${' },
];

/** Finds workers and kernels in the bundle, which is at `folder` for what is built. */
function filesIn(folder) {
  const setup = ({ onLoad }) => {
    for (const { filter, compiled, bundled } of PLACES) {
      onLoad({ filter }, ({ path }) => {
        const text = readFileSync(path, 'utf8');
        if (!text.includes(compiled))
          throw new Error(`${path} does not contain ${compiled}: update PLACES in scripts/bundle.mjs`);
        const contents = text.replaceAll(compiled, `${folder}/${bundled}`);
        return { contents, loader: 'default', resolveDir: dirname(path) };
      });
    }
  };
  return { name: 'files-in-the-bundle', setup };
}

/** The head of a class that esbuild has renamed: numbered after a collision, or `_Name` if it refers to itself. */
const RENAMED_CLASS = /^var ([A-Za-z0-9]*[A-Za-z])(?:\d = class|\d? = class _\w+)(?: extends [\w.]+)? \{$/gm;

/** A constant or a class, which esbuild has turned into a `var`. Only these have capitalized names. */
const CONSTANT = /^var ([A-Z]\w*) = /gm;

/**
 * Restores the names of classes, which show in `inspect` and heap snapshots: `keepNames` would name every closure too,
 * at run time. Restores `const`, which V8 folds into optimized code, in the columns that the source maps expect.
 */
const DECLARATIONS = {
  name: 'declarations',
  setup: ({ initialOptions, onEnd }) =>
    onEnd(({ metafile }) => {
      if (initialOptions.write === false || metafile === undefined) return;
      for (const file of Object.keys(metafile.outputs).filter((name) => name.endsWith('js'))) {
        const text = readFileSync(join(ROOT, file), 'utf8');
        const named = text.replace(
          RENAMED_CLASS,
          '$& static { Object.defineProperty(this, "name", { value: "$1" }); }',
        );
        writeFileSync(join(ROOT, file), named.replace(CONSTANT, 'const $1='));
      }
    }),
};

/** Needs the compiled modules in `dist`. */
export async function bundle() {
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const { library, workers } = entriesOf(manifest);
  const groups = Object.entries(workers).map(([name, file]) => ({ [name]: file }));
  const programs = STARTED_OFTEN.map((file) => ({ [file.replace(/^test\/|\.ts$/g, '')]: file }));
  await Promise.all([
    buildLibrary(library),
    ...groups.map((entryPoints) => buildGroup(entryPoints, BUNDLE, '.')),
    ...programs.map((entryPoints) => buildGroup(entryPoints, PROGRAMS, '../../bundle')),
  ]);
  // A running process tells releases apart by the contents of these files: see src/thread/entry-check.ts.
  for (const name of Object.keys(workers))
    appendFileSync(join(ROOT, BUNDLE, `${name}.js`), `// millrace ${manifest.version}\n`);
  copyAssets();
  await writeOpenApi();
  listRuntimeFiles(Object.keys(workers));
}

/** From package.json, which says for each entry where its declarations are, and what it is called in the bundle. */
function entriesOf({ exports }) {
  const entries = Object.entries(exports).filter(([, target]) => typeof target === 'object');
  const named = entries.map(([path, { types, default: bundled }]) => ({
    isWorker: path.startsWith('./workers/'),
    entry: [basename(bundled, '.js'), types.replace(/\.d\.ts$/, '.js')],
  }));
  const ofKind = (kind) =>
    Object.fromEntries(named.filter(({ isWorker }) => isWorker === kind).map(({ entry }) => entry));
  return { library: ofKind(false), workers: ofKind(true) };
}

async function buildLibrary(entries) {
  const { metafile } = await buildGroup(entries, BUNDLE, '.', { write: false, sourcemap: false });
  const layers = inLayers(
    metafile,
    entries.index,
    LIGHT_ENTRIES.map((name) => entries[name]),
  );
  return buildGroup(entries, BUNDLE, '.', { plugins: [layers] });
}

/** `folder`: where the bundle is from there. */
async function buildGroup(entryPoints, outdir, folder, { plugins = [], ...options } = {}) {
  // Not at the top: the script that installs what is missing in a fresh clone imports this module before.
  const { build } = await import('esbuild');
  return build({
    ...OPTIONS,
    ...options,
    entryPoints,
    outdir,
    // Beside their entry, whose modules name each other's files.
    chunkNames: `${dirname(Object.keys(entryPoints)[0])}/[name]-[hash]`,
    plugins: [filesIn(folder), NARROW_BARRELS, DECLARATIONS, ...plugins],
  });
}

/**
 * Turbopack cannot bundle workers, kernels or piscina, so `turbopackIgnore` comments make them load from the installed
 * package. That also hides them from the tracer that collects a deployment's files. So a module that never runs names
 * them, and the entry holds its URL: a bundler only copies such a file, but a tracer reads it.
 */
function listRuntimeFiles(workers) {
  const kernels = filesBelow(`${BUNDLE}/kernel`).map((file) => `kernel/${basename(file)}`);
  const urlOf = (name) => `new URL('./${name}', import.meta.url);\n`;
  const modules = ['piscina', 'lz4-wasm-nodejs', ...workers.map((name) => `./${name}.js`)];
  const lines = [...modules.map((name) => `import '${name}';\n`), ...kernels.map(urlOf)];
  const file = `${BUNDLE}/runtime-files.js`;
  writeFileSync(join(ROOT, file), `// Never run. Tells file tracers what millrace loads.\n${lines.join('')}`);
  // A program that was bundled as CommonJS has no `import.meta`.
  appendFileSync(join(ROOT, BUNDLE, 'index.js'), `if (import.meta.url) /* @__PURE__ */ ${urlOf(basename(file))}`);
}

function copyAssets() {
  for (const { folder, files } of ASSETS) {
    const names = filesBelow(folder).map((file) => file.slice(folder.length + 1));
    for (const name of names.filter((each) => files.test(each)))
      cpSync(join(ROOT, folder, name), join(ROOT, BUNDLE, name));
  }
}

/** The server generates its own copy. This one is for tools that read the package without starting a server. */
async function writeOpenApi() {
  const { ROUTES } = await import('../dist/src/products/server/routes.js');
  const { openApiText } = await import('../dist/src/products/server/openapi/document.js');
  writeFileSync(join(ROOT, BUNDLE, 'openapi.json'), openApiText(ROUTES));
}
