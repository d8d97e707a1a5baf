import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { describeDirectory } from '../../../src/object/directory-object-store.ts';
import { until } from '../../support/child-processes.ts';
import { StoreFolder, texts } from '../../support/test-store.ts';

const sourceOf = (path: string): string => JSON.stringify(new URL(`../../../src/${path}.ts`, import.meta.url).href);
/** In each thread, the first attempt to open it fails. */
const DOWN_AT_FIRST = `
  import { MillraceError } from ${sourceOf('errors/millrace-error')};
  import { DirectoryObjectStore } from ${sourceOf('object/directory-object-store')};
  let attempts = 0;
  export async function openObjectStore({ root }) {
    if (attempts++ === 0) throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'not up yet');
    return new DirectoryObjectStore({ root });
  }`;

test('a worker that could not open the object store tries again with its next job', async (t) => {
  const folder = new StoreFolder(t);
  const root = join(folder.parent, 'objects');
  const descriptor = { module: `data:text/javascript,${encodeURIComponent(DOWN_AT_FIRST)}`, options: { root } };
  const store = await folder.open({ objects: { descriptor, open: () => describeDirectory(root).open() } });
  const stream = await store.stream('s');
  await stream.append('a');
  store.flush().catch(() => undefined);
  const counters = () => store.stats().flush!;
  await until('the flush ends or keeps failing', () =>
    Promise.resolve(counters().segments > 0 || counters().retries > 3),
  );
  assert.equal(counters().segments, 1);
  assert.ok(counters().retries > 0);
  assert.deepEqual(await texts(stream.read()), ['a']);
});
