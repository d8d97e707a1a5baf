/** The API reference names what the package exports. The built declarations leave out `@internal` members. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import ts from 'typescript';
import { ROOT } from './snippets.ts';

/** The heading under which the members of each type are listed. */
const HEADINGS = {
  Store: 'Store',
  Stream: 'Stream',
  Feed: 'Feed',
  JsonFeed: 'Feed',
  FeedBatch: 'FeedBatch',
  RecordBatch: 'RecordBatch',
  Publisher: 'Publisher',
  JsonStream: 'JsonStream',
  Producer: 'Producer',
  ProducerStream: 'Producer',
  StoreEvents: 'Events',
  OpenOptions: 'Open options',
  WalOptions: 'Open options',
  StreamConfig: 'Stream options',
  Retention: 'Stream options',
  BatchReadOptions: 'Read options',
  FieldCondition: 'Filters',
  Search: 'Search',
  SearchOptions: 'Search',
};

const page = ['api', 'search'].map((name) => readFileSync(join(ROOT, `docs/reference/${name}.md`), 'utf8')).join('\n');
const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { exports: object };
const entries = Object.keys(manifest.exports)
  .filter((path) => !path.endsWith('.json'))
  .map((path) => `millrace${path.slice(1)}`);

/** The names that no code span of `text` begins with. An option may have a prefix, as in `wal.slots`. */
function missingFrom(text: string, names: readonly string[]): string[] {
  return names.filter((name) => !new RegExp(`\`(\\w+\\.)?${name}[\`(.]`).test(text));
}

test('the API reference names every entry point and runtime export', async () => {
  for (const name of entries) {
    const runsOnImport = name === 'millrace/cli' || name.startsWith('millrace/workers/');
    const exported = runsOnImport ? [] : Object.keys((await import(name)) as object);
    assert.deepEqual(missingFrom(page, [name, ...exported]), []);
  }
});

test('the API reference names every public member, option and event in its section', () => {
  const file = join(ROOT, 'dist/src/index.d.ts');
  const program = ts.createProgram([file], { module: ts.ModuleKind.NodeNext, noLib: true, types: [] });
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(file);
  const index = source && checker.getSymbolAtLocation(source);
  assert.ok(index);
  const sections = page.split(/^## /m);

  for (const [type, heading] of Object.entries(HEADINGS)) {
    const symbol = checker.tryGetMemberInModuleExports(type, index);
    assert.ok(symbol, type);
    const members = checker
      .getDeclaredTypeOfSymbol(checker.getAliasedSymbol(symbol))
      .getProperties()
      .filter(({ valueDeclaration }) => !valueDeclaration?.getSourceFile().fileName.includes('/node_modules/'))
      .map(({ name }) => name)
      .filter((name) => /^[a-z]/.test(name));
    assert.ok(members.length > 0, type);
    const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
    assert.deepEqual({ [type]: missingFrom(section, members) }, { [type]: [] });
  }
});
