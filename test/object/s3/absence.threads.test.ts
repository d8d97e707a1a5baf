/** What 403 and 404 mean for a user who may not ask about the bucket. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { S3ObjectStore } from '../../../src/backends/s3/s3-object-store.ts';
import type { Script, ScriptedAnswer } from '../../support/scripted-server.ts';
import { coded, collect } from '../../support/test-store.ts';
import { failure, page, scripted } from './scripted-fixture.ts';

const DENIED = failure(403, 'AccessDenied');

function answering(object: ScriptedAnswer, listing: ScriptedAnswer): Script {
  return ({ url }) => (url.includes('list-type') ? listing : url.startsWith('/bucket/p/') ? object : DENIED);
}

function reads(store: S3ObjectStore): (() => Promise<unknown>)[] {
  return [() => store.read('k', 0, 1), () => store.read('k', 0, 0), () => collect(store.stream('k', 0, 1))];
}

const ABSENT: Readonly<Record<string, Script>> = {
  '404, and the bucket may not be asked about': answering(failure(404, 'NoSuchKey'), DENIED),
  '403, and the listing lacks it': answering(DENIED, page(['k2'])),
};
for (const [what, script] of Object.entries(ABSENT)) {
  test(`an object is missing after ${what}`, async (t) => {
    const { store } = await scripted(t, script);
    assert.equal(await store.size('k'), undefined);
    for (const read of reads(store)) await assert.rejects(read(), coded('ERR_MILLRACE_OBJECT_NOT_FOUND'));
  });
}

const WRONG_KEY = failure(403, 'SignatureDoesNotMatch');
const NO_BUCKET = failure(404, 'NoSuchBucket');
const REFUSED: Readonly<Record<string, readonly [Script, RegExp]>> = {
  'the object is listed': [answering(DENIED, page(['k'])), /Object of k .* 403/],
  'listing is denied too': [answering(DENIED, DENIED), /Object of k .* 403/],
  'the credentials are wrong': [() => WRONG_KEY, /SignatureDoesNotMatch/],
  'the bucket is missing': [answering(NO_BUCKET, DENIED), /create the bucket/],
  'only the listing says that the bucket is missing': [answering(DENIED, NO_BUCKET), /create the bucket/],
};
for (const [what, [script, mention]] of Object.entries(REFUSED)) {
  test(`it is a refusal when ${what}`, async (t) => {
    const { store } = await scripted(t, script);
    for (const ask of [() => store.size('k'), ...reads(store)]) {
      await assert.rejects(ask(), coded('ERR_MILLRACE_REFUSED', mention));
    }
  });
}

test('the 404 of a gateway that has lost its server proves nothing', async (t) => {
  const lost = { status: 404 };
  const limited = await scripted(t, answering(lost, DENIED));
  await assert.rejects(limited.store.size('k'), coded('ERR_MILLRACE_REFUSED', 'create the bucket'));
  const { store } = await scripted(t, answering(DENIED, lost));
  for (const ask of [() => store.size('k'), ...reads(store)])
    await assert.rejects(ask(), coded('ERR_MILLRACE_REFUSED'));
});

test('a listing that is unavailable proves nothing, and may be tried again', async (t) => {
  const { store } = await scripted(t, answering(DENIED, failure(503, 'SlowDown')));
  await assert.rejects(store.size('k'), coded('ERR_MILLRACE_UNAVAILABLE'));
});

test('an object that is written between the 403 and the listing has its size', async (t) => {
  const answers = [DENIED, page(['k']), { headers: { 'content-length': '7' } }];
  const { store } = await scripted(t, (_, index) => answers[index] ?? {});
  assert.equal(await store.size('k'), 7);
});

test('a bucket that may not be asked about is asked about once', async (t) => {
  const { store } = await scripted(t, answering(failure(404, 'NoSuchKey'), DENIED));
  for (const key of ['a', 'b']) assert.equal(await store.size(key), undefined);
  assert.deepEqual(store.counters.requests, { HeadObject: 2, HeadBucket: 1, GetObject: 2 });
});
