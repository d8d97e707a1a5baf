/** The OpenAPI document is whole, and is served. `server-fixture.ts` holds real answers against it. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { OPENAPI, served } from './server-fixture.ts';

function resolved(reference: string): unknown {
  const [root, ...names] = reference.split('/');
  assert.equal(root, '#');
  return names.reduce((value: unknown, name) => (value as Record<string, unknown> | undefined)?.[name], OPENAPI);
}

suite('OpenAPI', () => {
  test('every reference in the document leads somewhere', () => {
    const references = [...JSON.stringify(OPENAPI).matchAll(/"\$ref":"([^"]+)"/g)].map(
      ([, reference = '']) => reference,
    );
    assert.ok(references.length > 100);
    for (const reference of references) assert.ok(resolved(reference) !== undefined, reference);
  });

  test('the server hands it out, and says when the client has it', async (t) => {
    const client = await served(t);
    const first = await client.get('/openapi.json');
    assert.deepEqual(first.json(), OPENAPI);
    const again = await client.get('/openapi.json', { 'if-none-match': first.headers.etag });
    assert.deepEqual({ status: again.status, text: again.text }, { status: 304, text: '' });
  });
});
