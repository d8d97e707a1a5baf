/** A reader copies the URL of a guide's command into a program, where the parameter `schema` is ignored. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkPostgresOptions } from '../../src/backends/postgres/options.ts';
import { ROOT } from './snippets.ts';

test('the database URLs of the guides name the same schema in a command and in the library', () => {
  const guides = join(ROOT, 'docs/guides');
  const urls = readdirSync(guides).flatMap((name) => {
    return readFileSync(join(guides, name), 'utf8').match(/(?<=--coordinator '?)postgresql:[^\s']+/g) ?? [];
  });
  assert.ok(urls.length > 0);
  for (const connectionString of urls) {
    const { schema } = checkPostgresOptions({ connectionString });
    assert.equal(new URL(connectionString).searchParams.get('schema') ?? schema, schema, connectionString);
  }
});
