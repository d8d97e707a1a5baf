/**
 * Products import the engine through files that only hand names on. esbuild assigns modules to chunks by the files that
 * an entry reaches, so one name would load everything behind such a file. Each importer gets its own, with its names.
 */
import { readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { ROOT } from './paths.mjs';

const SOURCES = join(ROOT, 'dist', 'src');
const BARRELS = ['index.js', 'internal.js', 'objects.js'].map((name) => join(SOURCES, name));

/** An esbuild plugin. */
export const NARROW_BARRELS = {
  name: 'narrow-barrels',
  setup: ({ onLoad, onResolve }) => {
    onResolve({ filter: /^\..*\/(index|internal|objects)\.js$/ }, ({ importer, kind, path, resolveDir }) => {
      const barrel = resolve(resolveDir, path);
      if (kind !== 'import-statement' || !importer.startsWith(SOURCES) || !BARRELS.includes(barrel)) return undefined;
      const names = listsIn(importer).flatMap((list) => (list.from === path ? list.names.map(([name]) => name) : []));
      const id = `${relative(SOURCES, barrel)} for ${relative(SOURCES, importer)}`;
      return { path: id, namespace: 'narrowed', sideEffects: false, pluginData: { barrel, names } };
    });
    onLoad({ filter: /./, namespace: 'narrowed' }, ({ pluginData: { barrel, names } }) => {
      const lines = listsIn(barrel).flatMap((list) =>
        list.names
          .filter((name) => names.includes(name.at(-1)))
          .map((name) => `export { ${name.join(' as ')} } from '${list.from}';`),
      );
      return { contents: [...lines, 'export {};'].join('\n'), resolveDir: dirname(barrel) };
    });
  },
};

/** The `{ a, b as c } from` of a compiled file's imports and exports. A name is `['a']` or `['b', 'c']`. */
function listsIn(file) {
  const lists = readFileSync(file, 'utf8').matchAll(/^(?:import|export) \{([^}]*)\} from ['"]([^'"]+)['"]/gm);
  return [...lists].map(([, list, from]) => ({
    from,
    names: (list.match(/[\w$]+(?: as [\w$]+)?/g) ?? []).map((name) => name.split(' as ')),
  }));
}
