/** The tables of commands, exit codes, routes and format versions in the docs are those of the program. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { FORMAT_VERSION, POSTGRES_SCHEMA_VERSIONS } from '../../src/base/format-versions.ts';
import { EXIT } from '../../src/products/command/usage.ts';
import { MIGRATIONS } from '../../src/backends/postgres/migrations.ts';
import { ROUTES } from '../../src/products/server/routes.ts';
import { ROOT } from './snippets.ts';

/** The cells of the table under a heading, without its header and without backticks. */
function tableOf(page: string, heading: string): string[][] {
  const sections = readFileSync(join(ROOT, 'docs/reference', page), 'utf8').split(/^#+ /m);
  const lines = sections.find((text) => text.startsWith(`${heading}\n`))?.split('\n') ?? [];
  const rows = lines.filter((line) => line.startsWith('|')).slice(2);
  return rows.map((row) =>
    row
      .replaceAll('`', '')
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
}

test('the table of commands has every command, with its arguments', () => {
  const help = execFileSync(process.execPath, [join(ROOT, 'dist/bundle/cli.js'), '--help'], { encoding: 'utf8' });
  // The parser requires this argument, except with --coordinator.
  const listed = help.replace('serve [options] <dir>', 'serve [options] [dir]');
  const usages = [...listed.matchAll(/^ {2}(?!help )([a-z-]+)(?: \[options\])?((?: [<[]\S+)*) {2}/gm)];
  const commands = usages.map(([, name = '', parameters = '']) => name + parameters);
  assert.ok(commands.length > 0);
  assert.deepEqual(
    tableOf('cli.md', 'Commands').map(([usage]) => usage),
    commands,
  );
});

test('the table of exit codes has every exit code', () => {
  const documented = tableOf('cli.md', 'Exit codes').flatMap(([codes = '']) => codes.split(', ').map(Number));
  const { SIGINT, SIGTERM } = constants.signals;
  assert.deepEqual(documented, [...Object.values(EXIT), 128 + SIGINT, 128 + SIGTERM]);
});

test('the table of routes has every route', () => {
  const documented = tableOf('http.md', 'Routes').flatMap(([routes = '']) => routes.split(', '));
  assert.deepEqual(documented.sort(), ROUTES.map(({ method, path }) => `${method} ${path}`).sort());
});

test('the table of format versions has every addition, by its name in the source', () => {
  const [, ...additions] = Object.entries(FORMAT_VERSION);
  assert.deepEqual(
    tableOf('../internals/formats/README.md', 'Format versions').map(([version, name]) => [name, Number(version)]),
    additions,
  );
});

test('every named version of the PostgreSQL schema is the number of its migration', () => {
  assert.deepEqual(
    Object.values(POSTGRES_SCHEMA_VERSIONS),
    MIGRATIONS.map((_, index) => index + 1),
  );
});
