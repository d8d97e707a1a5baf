/** A concatenated string that reaches Node's encoders can abort the process: see `src/base/write-text.ts`. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import ts from 'typescript';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { projectPaths } from '../tidy/repository.ts';
import { unflattenedTexts } from '../tidy/text-calls.ts';

const ROOT = join(import.meta.dirname, '../..');
const config = JSON.parse(readFileSync(join(ROOT, 'tsconfig.json'), 'utf8')) as { compilerOptions: object };
const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, ROOT, join(ROOT, 'tsconfig.json'));

test('no string of the source reaches Buffer or an HTTP message without being flattened', (t) => {
  const folder = temporaryDirectory();
  t.after(() => folder.remove());
  const sample = join(folder.path, 'sample.ts');
  writeFileSync(sample, "export const bytes = (text: string | Buffer) => [Buffer.from(text), Buffer.from('fixed')];");
  const sources = projectPaths().filter((path) => /^src\/(?!testing\/).*\.ts$/.test(path));
  const found = unflattenedTexts([sample, ...sources.map((path) => join(ROOT, path))], options);
  assert.deepEqual(
    found.map((text) => `${relative(ROOT, text.getSourceFile().fileName)}: ${text.getText()}`),
    [`${relative(ROOT, sample)}: text`],
  );
});
