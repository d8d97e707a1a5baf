/**
 * Keeps the engine in two chunks. Left alone, esbuild makes a chunk for each set of entries that share a module, which
 * cuts the engine into dozens. So an entry that imports any module of a layer is made to import all of them.
 */
import { readFileSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { ROOT } from './paths.mjs';

/**
 * An esbuild plugin. `metafile` is that of a build without it. The lower layer is the part of `engine`, an entry, that
 * the `light` entries need; the upper one is the rest.
 */
export function inLayers({ inputs, outputs }, engine, light) {
  const all = importedBy(inputs, [engine]);
  const lower = new Set([...importedBy(inputs, light)].filter((file) => all.has(file)));
  const entries = new Set(Object.values(outputs).map(({ entryPoint }) => entryPoint));
  const layerImports = (entry) => {
    const used = [...importedBy(inputs, [entry])].filter((file) => all.has(file));
    if (used.length === 0) return '';
    const layer = used.every((file) => lower.has(file)) ? lower : all;
    return [...layer].map((file) => `import ${JSON.stringify(join(ROOT, file))};\n`).join('');
  };
  const setup = ({ onLoad, onResolve }) => {
    onLoad({ filter: /\.js$/, namespace: 'file' }, ({ path }) => {
      if (!entries.has(nameOf(path)) || all.has(nameOf(path))) return undefined;
      return { contents: `${readFileSync(path, 'utf8')}\n${layerImports(nameOf(path))}`, resolveDir: dirname(path) };
    });
    // A module of the engine that is also imported on demand gets a facade: importing its own layer would be a cycle.
    onResolve({ filter: /^\./ }, ({ kind, path, resolveDir }) => {
      const name = nameOf(resolve(resolveDir, path));
      return kind === 'dynamic-import' && all.has(name) ? { path: name, namespace: 'facade' } : undefined;
    });
    onLoad({ filter: /./, namespace: 'facade' }, ({ path }) => ({
      contents: `export * from ${JSON.stringify(join(ROOT, path))};\n${layerImports(path)}`,
      resolveDir: ROOT,
    }));
  };
  return { name: 'in-layers', setup };
}

/** The files, and all that they import statically. */
function importedBy(inputs, files) {
  const found = new Set(files.map((file) => nameOf(resolve(ROOT, file))));
  for (const file of found) {
    for (const { path, kind, external } of inputs[file].imports) {
      if (kind === 'import-statement' && external !== true) found.add(path);
    }
  }
  return found;
}

/** As a metafile names it. */
function nameOf(path) {
  return relative(ROOT, path).replaceAll(sep, '/');
}
