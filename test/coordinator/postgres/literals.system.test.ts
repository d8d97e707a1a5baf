/** Values that travel inside a statement arrive as they would as parameters. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { withValues } from '../../../src/backends/postgres/literals.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;

const PARTS = ["'", '"', '\\', '$1', '$&', '{', '}', ',', ';', '--', ' ', '\n', 'NULL', 'x41', 'é', '\u{1f30a}'];
const texts = fc.array(fc.constantFrom(...PARTS)).map((parts) => parts.join(''));

test('the server reads every value back, however it treats backslashes', { skip }, async (context) => {
  assert.ok('bin' in postgres);
  const server = await PostgresServer.start(postgres.bin);
  const client = await server.connect();
  context.after(() => client.end().then(() => server.stop()));
  const statement = 'SELECT $1::text, $2::text[], $3::bytea, $4::float8, $5::boolean';
  const bytes = fc.uint8Array().map((array) => Buffer.from(array));
  const values = fc.tuple(fc.option(texts), fc.array(fc.option(texts)), bytes, fc.maxSafeInteger(), fc.boolean());
  for (const conforming of ['on', 'off']) {
    await client.query(`SET standard_conforming_strings = ${conforming}`);
    await fc.assert(
      fc.property(values, async (sent) => {
        const { rows } = await client.query({ text: withValues(statement, sent), rowMode: 'array' });
        assert.deepEqual(rows, [sent]);
      }),
    );
  }
  await assert.rejects(client.query(withValues('SELECT $1', ['a\0b'])), { code: '22021' });
});
