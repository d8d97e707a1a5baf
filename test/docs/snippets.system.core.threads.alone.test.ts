/**
 * The documentation runs: the programs of all pages in one process, one after the other, and the commands of each page
 * in a shell. Fragments, and whatever is written as TypeScript, are type checked against the package as it is built.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, suite, test } from 'node:test';
import ts from 'typescript';
import { open } from '../../src/index.ts';
import { temporaryDirectory, type TemporaryDirectory } from '../support/temporary-directory.ts';
import { fileNameOf, type Page, pageAt, programOf, ROOT, runnablePages, scriptOf, storesIn } from './snippets.ts';

const RUN_MS_MAX = 300_000;
/** Pages that are about other machines or programs: all of their snippets are fragments. */
const FRAGMENT_PAGES = ['docs/reference/kafka.md'];
/** Its comments say exactly what it prints. */
const CHECKED_PAGE = 'docs/reference/api.md';
/** TypeScript's errors for a member or an option that a type does not have. */
const UNKNOWN_NAME_CODES = [2339, 2353, 2551, 2559, 2561];
/** Runs each program in the directory given with it. */
const RUNNER = `
const { log } = console;
for (const [file, directory, isChecked] of JSON.parse(process.argv[2])) {
  console.log = isChecked ? (...values) => log('checked:', ...values) : () => undefined;
  process.chdir(directory);
  await import(file);
}
`;
const SHELL_PRELUDE = `set -euo pipefail
npx() { "$@"; }
millrace() { '${process.execPath}' '${join(ROOT, 'dist/bundle/cli.js')}' "$@"; }
`;

function writeTypedModules(folder: string, pages: readonly Page[]): string[] {
  const modules = pages.flatMap((page) => {
    const fragments = page.snippets.filter(({ language, isFragment }) => language !== 'sh' && isFragment);
    const typed = page.snippets.some(({ language, isFragment }) => language === 'ts' && !isFragment);
    return [
      ...fragments.map(({ line, code }) => ({ page, line, code: '\n'.repeat(line) + code })),
      ...(typed ? [{ page, line: 0, code: programOf(page) }] : []),
    ];
  });
  return modules.map(({ page, line, code }) => {
    const file = join(folder, fileNameOf(code) ?? `${basename(page.path, '.md')}.${String(line)}.mts`);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, `${code}\nexport {};\n`);
    return file;
  });
}

/** With `codes`, JavaScript is checked too, but only for these errors. */
function typeErrorsOf(folder: string, files: readonly string[], codes?: readonly number[]): string[] {
  const program = ts.createProgram(files, {
    noEmit: true,
    allowJs: true,
    checkJs: codes !== undefined,
    strict: true,
    skipLibCheck: true,
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.esnext.d.ts'],
    // The alias of a Next.js project.
    paths: { '@/*': [join(folder, '*.ts')] },
    types: ['node'],
    typeRoots: [join(ROOT, 'node_modules/@types')],
  });
  const errors = ts.getPreEmitDiagnostics(program).filter(({ code }) => codes?.includes(code) ?? true);
  return errors.map(({ file, start = 0, messageText }) => {
    const line = file === undefined ? '' : `:${String(file.getLineAndCharacterOfPosition(start).line + 1)}`;
    return `${basename(file?.fileName ?? '')}${line}: ${ts.flattenDiagnosticMessageText(messageText, '\n')}`;
  });
}

async function outcomeOf(child: ChildProcess): Promise<void> {
  assert.ok(child.stderr);
  const ended = once(child, 'close') as Promise<[number | null, string | null]>;
  const [errors, [code]] = await Promise.all([text(child.stderr), ended]);
  assert.equal(code, 0, errors);
}

suite('documentation', { concurrency: true }, () => {
  const pages = runnablePages();
  let workplace: TemporaryDirectory;
  /** Below the package: modules find it by its own name. */
  let folder: string;
  let template: string;

  before(async () => {
    workplace = temporaryDirectory();
    // Inside the package, so that its name resolves, but where no check of the sources looks.
    mkdirSync(join(ROOT, '.data'), { recursive: true });
    folder = mkdtempSync(join(ROOT, '.data/snippets-'));
    template = join(workplace.path, 'template');
    await (await open({ dir: template, wal: { slots: 3, slotBytes: 1024 * 1024 } })).close();
  });
  after(() => {
    rmSync(folder, { recursive: true });
    workplace.remove();
  });

  /** Stores are there before they are opened, with a small log: making so many of the default size takes a minute. */
  function directoryFor(name: string, code: string): string {
    const directory = join(workplace.path, name);
    mkdirSync(directory);
    for (const store of storesIn(code)) cpSync(template, join(directory, store), { recursive: true });
    return directory;
  }

  test('the programs of all pages run, and the API reference prints what it says', async () => {
    const runner = join(folder, 'runner.mjs');
    writeFileSync(runner, RUNNER);
    const runs = pages.flatMap((page) => {
      const program = programOf(page);
      if (program === '') return [];
      const file = join(folder, `${basename(page.path, '.md')}.mjs`);
      writeFileSync(file, program);
      return [[file, directoryFor(`${basename(file)}.d`, program), page.path === CHECKED_PAGE]];
    });
    const args = [runner, JSON.stringify(runs)];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'], timeout: RUN_MS_MAX });
    const [output] = await Promise.all([text(child.stdout), outcomeOf(child)]);
    const said = programOf(pageAt(CHECKED_PAGE)).match(/(?<=console\.log\(.*; \/\/ ).*/g) ?? [];
    assert.deepEqual(output.match(/(?<=^checked: ).*/gm), said.join(', then ').split(', then '));
  });

  for (const page of pages) {
    const script = scriptOf(page);
    if (script.trim() === '') continue;
    test(`the commands of ${page.path} run`, async () => {
      await outcomeOf(
        spawn('bash', ['-c', SHELL_PRELUDE + script], {
          cwd: directoryFor(basename(page.path), script),
          stdio: ['ignore', 'ignore', 'pipe'],
          timeout: RUN_MS_MAX,
        }),
      );
    });
  }

  test('fragments, and what is written as TypeScript, pass the type checker', () => {
    const checked = [...pages, ...FRAGMENT_PAGES.map(pageAt)];
    assert.deepEqual(typeErrorsOf(folder, writeTypedModules(folder, checked)), []);
  });

  test('the programs use only members and options that the published types show', () => {
    const files = pages.map((page) => {
      const file = join(folder, `${basename(page.path, '.md')}.members.mjs`);
      const typed = `/** @type {import('millrace').Store} */ store`;
      writeFileSync(file, `${programOf(page).replaceAll(/(?<=function \w+\()store\b/g, typed)}\nexport {};\n`);
      return file;
    });
    // Node types a response's JSON as `unknown`.
    const errors = typeErrorsOf(folder, files, UNKNOWN_NAME_CODES).filter((error) => !error.endsWith("'unknown'."));
    assert.deepEqual(errors, []);
  });

  test('pages that do not run hold fragments only', () => {
    const others = FRAGMENT_PAGES.map(pageAt).filter((page) => programOf(page) !== '');
    assert.deepEqual(others, []);
  });
});
