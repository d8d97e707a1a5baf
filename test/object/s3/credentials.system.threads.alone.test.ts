/** Credentials from the SDK's provider chain, which here finds a `credential_process` and nothing else. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, beforeEach, test, type TestContext } from 'node:test';
import { inspect } from 'node:util';
import type { ObjectStore } from '../../../src/object/object-store.ts';
import { openDescriptor } from '../../../src/object/open-descriptor.ts';
import { type ObjectStoreComponent, s3, type S3Options } from '../../../src/s3.ts';
import { patternBytes, putObject } from '../../../src/testing/object-store-contract.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { MemoryBucket } from '../../support/memory-bucket.ts';
import { type ScriptedAnswer, ScriptedServer } from '../../support/scripted-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { coded, openStore, SMALL_WAL, texts } from '../../support/test-store.ts';

const directory = temporaryDirectory();
const pathOf = (name: string): string => join(directory.path, name);
const server = new ScriptedServer();
const bucket = new MemoryBucket();
const OUTAGE = coded('ERR_MILLRACE_UNAVAILABLE', 'credential provider');
let endpoint: string;
/** What the server says to any token but the valid one. */
let refusal: ScriptedAnswer;
let validToken: string;

/** Replaces the provider's shell script in one step. */
function provider(script: string): void {
  writeFileSync(pathOf('next'), `echo >> '${pathOf('calls')}'\n${script}\n`);
  renameSync(pathOf('next'), pathOf('provider'));
}

function provide(token: string, lasts: boolean = true): void {
  const end = lasts ? { Expiration: new Date(Date.now() + 3_600_000) } : {};
  const keys = { Version: 1, AccessKeyId: 'dummy-id', SecretAccessKey: 'dummy-secret', SessionToken: token, ...end };
  provider(`echo '${JSON.stringify(keys)}'`);
}

const providerCalls = (): number => readFileSync(pathOf('calls')).length;
const describeBucket = (options: Partial<S3Options> = {}): ObjectStoreComponent =>
  s3({ bucket: 'bucket', endpoint, attempts: 1, ...options });

async function opened(t: TestContext, { descriptor }: ObjectStoreComponent = describeBucket()): Promise<ObjectStore> {
  const store = await openDescriptor(structuredClone(descriptor));
  atEnd(t, () => store.close());
  return store;
}

before(async () => {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) Reflect.deleteProperty(process.env, name);
  process.env['AWS_EC2_METADATA_DISABLED'] = 'true';
  process.env['AWS_SHARED_CREDENTIALS_FILE'] = pathOf('absent');
  process.env['AWS_CONFIG_FILE'] = pathOf('config');
  writeFileSync(pathOf('config'), `[default]\ncredential_process = sh '${pathOf('provider')}'\n`);
  endpoint = await server.listen();
});
beforeEach(() => {
  validToken = 'token-1';
  refusal = { status: 400, body: '<Error><Code>ExpiredToken</Code><Message>token-1</Message></Error>' };
  provide(validToken);
  writeFileSync(pathOf('calls'), '');
  bucket.objects.clear();
  server.script((request) =>
    request.headers['x-amz-security-token'] === validToken ? bucket.answer(request) : refusal,
  );
});
after(async () => {
  await server.close();
  directory.remove();
});

test('credentials that never worked are refused at once, with the cause', async (t) => {
  provider('exit 1');
  const store = await opened(t, describeBucket({ attempts: 6 }));
  await assert.rejects(store.read('k', 0, 1), coded('ERR_MILLRACE_REFUSED', 'provider chain gave no credentials'));
  validToken = 'token-2';
  provide('token-1');
  await assert.rejects(store.read('k', 0, 1), coded('ERR_MILLRACE_REFUSED', 'token has expired'));
  assert.equal(store.tally?.().requests['GetObject'], 2);
});

test('an outage of the provider is passing for every thread of a store that has worked, and no other', async (t) => {
  const component = describeBucket();
  await putObject(await opened(t, component), 'k', patternBytes(10));
  provider('exit 1');
  const late = await opened(t, component);
  await assert.rejects(late.read('k', 0, 10), OUTAGE);
  assert.deepEqual(await late.delete(['k']).catch(() => []), []);
  await assert.rejects((await opened(t)).read('k', 0, 10), coded('ERR_MILLRACE_REFUSED'));
  provide(validToken);
  assert.deepEqual(await late.delete(['k']), ['k']);
});

test('a provider that hangs is given up, and asked anew', async (t) => {
  const store = await opened(t, describeBucket({ requestTimeout: 1_000 }));
  provider(`while [ -e '${pathOf('calls')}' ]; do sleep 0.2; done`);
  await assert.rejects(store.size('k'), OUTAGE);
  provide(validToken);
  await until('an answer', () =>
    store.size('k').then(
      () => true,
      () => false,
    ),
  );
});

test('requests to an STS that hangs end by themselves', async (t) => {
  const closed: Promise<unknown>[] = [];
  const sts = createServer((request) => closed.push(once(request.resume().socket, 'close'))).listen(0, '127.0.0.1');
  await once(sts, 'listening');
  atEnd(t, () => sts.close().closeAllConnections());
  writeFileSync(pathOf('identity'), 'dummy-token');
  const role = {
    AWS_ENDPOINT_URL_STS: `http://127.0.0.1:${(sts.address() as AddressInfo).port}`,
    AWS_WEB_IDENTITY_TOKEN_FILE: pathOf('identity'),
    AWS_ROLE_ARN: 'arn:aws:iam::1:role/dummy',
  };
  // The chain goes on to the role.
  provider('exit 1');
  Object.assign(process.env, role);
  atEnd(t, () => Object.keys(role).forEach((name) => Reflect.deleteProperty(process.env, name)));
  const store = await opened(t, describeBucket({ requestTimeout: 500 }));
  await assert.rejects(store.size('k'), OUTAGE);
  await until('a request to STS', async () => closed.length > 0);
  await Promise.all(closed);
});

test('a token that ends early is renewed once for all requests, whatever the server calls it', async (t) => {
  const store = await opened(t);
  await putObject(store, 'k', patternBytes(10));
  const forgotten = { status: 403, body: '<Error><Code>InvalidAccessKeyId</Code></Error>' };
  for (const [index, answer] of [refusal, forgotten].entries()) {
    refusal = answer;
    for (const ask of [() => store.size('k'), async () => (await store.read('k', 0, 10)).length]) {
      validToken += String(index);
      provide(validToken);
      const calls = providerCalls();
      assert.deepEqual(await Promise.all([ask(), ask(), ask()]), [10, 10, 10]);
      assert.equal(providerCalls(), calls + 1);
    }
  }
});

test('an expired token is passing while its provider may yet have another', async (t) => {
  const store = await opened(t);
  await putObject(store, 'k', patternBytes(10));
  validToken = 'token-2';
  await assert.rejects(store.read('k', 0, 10), (error) => {
    assert.doesNotMatch(inspect(error, { depth: 9 }), /token-1/);
    return coded('ERR_MILLRACE_UNAVAILABLE', 'ExpiredToken')(error);
  });
  provide('token-1', false);
  await assert.rejects(store.read('k', 0, 10), coded('ERR_MILLRACE_REFUSED', 'ExpiredToken'));
});

test('a missing permission stays a refusal, and does not flood the provider', async (t) => {
  const store = await opened(t);
  await putObject(store, 'k', patternBytes(10));
  server.script(() => ({ status: 403, body: '<Error><Code>AccessDenied</Code></Error>' }));
  for (let round = 0; round < 3; round += 1) {
    provide(`token-${round + 2}`);
    await assert.rejects(store.size('k'), coded('ERR_MILLRACE_REFUSED'));
    await assert.rejects(putObject(store, 'other', patternBytes(10)), coded('ERR_MILLRACE_REFUSED'));
  }
  assert.equal(providerCalls(), 2);
});

for (const wal of [false, SMALL_WAL] as const) {
  test(`a store ${wal === false ? 'without' : 'with'} a WAL outlasts an outage of the provider`, async (t) => {
    const store = await openStore(t, { wal, objects: describeBucket(), compaction: { interval: 3_600_000 } });
    const errors: unknown[] = [];
    store.on('flushFailed', (error) => errors.push(error));
    // Closing would wait for the provider.
    atEnd(t, () => provide(validToken));
    const stream = await store.stream('s');
    const write = async (text: string): Promise<void> => {
      await stream.append(text);
      await store.flush();
    };
    await write('first');
    await write('second');
    validToken = 'token-2';
    provider('exit 1');
    const waiting = write('third');
    await until('two failed uploads', async () => errors.length >= 2);
    for (const error of errors) OUTAGE(error);
    provide(validToken);
    await waiting;
    validToken = 'token-3';
    provider('exit 1');
    // Its thread starts only now.
    await assert.rejects(store.compact({ force: true }), OUTAGE);
    provide(validToken);
    assert.ok((await store.compact({ force: true })).jobs > 0);
    assert.deepEqual(await texts(stream.read()), ['first', 'second', 'third']);
  });
}
