import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { suite, test } from 'node:test';
import { httpOptionsOf, kafkaOptionsOf } from '../../src/products/cli/serve-kafka.ts';
import { atEnd } from '../support/at-end.ts';
import { makeCertificate } from '../support/certificates.ts';
import { kafkaFor, rawClient } from '../support/kafka.ts';
import { StoreFolder } from '../support/test-store.ts';
import { finished, nextLines, runCli, startCli } from './cli-process.ts';

suite('serve --kafka', () => {
  test('takes records that HTTP and other commands read', async (t) => {
    const { dir } = new StoreFolder(t);
    const child = startCli('serve', dir, '--port', '0', '--kafka', '0', '--kafka-partitions', '2', '--json');
    atEnd(t, () => child.kill('SIGKILL'));
    const [line = ''] = await nextLines(child, 1);
    const { url, kafka } = JSON.parse(line) as { url: string; kafka: string };
    assert.match(kafka, /^127\.0\.0\.1:\d+$/);
    const producer = kafkaFor([kafka]).producer();
    await producer.connect();
    await producer.send({ topic: 'numbers', messages: [{ partition: 1, value: 'one' }] });
    await producer.disconnect();
    assert.equal((await runCli(['read', url, 'numbers@1'])).stdout, 'one\n');
    assert.equal((await runCli(['read', dir, 'numbers@1'])).stdout, 'one\n');
    child.kill('SIGINT');
    assert.equal((await finished(child)).code, 0);
  });

  test('--kafka-no-auth warns, and lets clients in on every Kafka port but not over HTTP', async (t) => {
    const listeners = '--kafka 0 --kafka-listener 0 --kafka-listener 127.0.0.1:0=localhost:7';
    const flags = `--port 0 ${listeners} --kafka-no-auth --token ${'x'.repeat(16)} --json`;
    const child = startCli('serve', new StoreFolder(t).dir, ...flags.split(' '));
    atEnd(t, () => child.kill('SIGKILL'));
    const [line = ''] = await nextLines(child, 1);
    const { url, kafka, kafkaExtra } = JSON.parse(line) as { url: string; kafka: string; kafkaExtra: string[] };
    const told: string[] = [];
    for (const address of [kafka, ...kafkaExtra]) {
      const client = await rawClient(t, address);
      const { brokers } = await client.call<{ brokers: { host: string; port: number }[] }>('Metadata', 1);
      told.push(...brokers.map(({ host, port }) => `${host}:${port}`));
    }
    assert.deepEqual(told, [kafka, kafkaExtra[0], 'localhost:7']);
    assert.equal((await fetch(`${url}/v1/streams`)).status, 401);
    child.kill('SIGINT');
    assert.match((await finished(child)).stderr, /"warning":"Kafka clients are not authenticated/);
  });

  // These functions bind nothing.
  test('--kafka-no-auth gives --host to HTTP only with a token', async () => {
    const plain = { kafka: 0, kafkaAutoCreate: true };
    const flags = { ...plain, kafkaNoAuth: true } as const;
    const [host, token] = ['0.0.0.0', 'x'.repeat(16)];
    assert.deepEqual(await kafkaOptionsOf(flags, { host }), { host, port: 0, noAuth: true });
    assert.deepEqual(httpOptionsOf(flags, { host }), { host: '127.0.0.1' });
    assert.deepEqual(httpOptionsOf(flags, { host, token }), { host, token });
    await assert.rejects(kafkaOptionsOf(plain, { host }), /set a token.*--kafka-no-auth/);
    await assert.rejects(kafkaOptionsOf({ kafkaAutoCreate: true, kafkaNoAuth: true }, {}), /need --kafka/);
    const kafkaListener = [{ port: 0, advertisedAddress: '1' }];
    await assert.rejects(kafkaOptionsOf({ ...plain, kafkaListener }, {}), /address of --kafka-listener must/);
  });

  test('refuses wrong flags before it creates a store', async (t) => {
    const { dir, parent } = new StoreFolder(t);
    const { certFile, keyFile } = await makeCertificate(parent, 'server');
    writeFileSync(keyFile, generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }));
    const cases = [
      ['--no-kafka-auto-create', /need --kafka/],
      ['--kafka 0 --kafka-listener localhost', /Use \[host:\]port/],
      ['--kafka 0 --read-only', /--read-only/],
      ['--kafka 0 --kafka-partitions 0', /--kafka-partitions .* from 1 to/],
      [`--kafka 0 --kafka-tls-cert ${certFile} --kafka-tls-key ${keyFile}`, /does not belong/],
      ['--kafka 0 --kafka-tls-key a', /together/],
      ['--kafka 0 --kafka-tls-key a --kafka-tls-cert missing.pem', /cannot read missing.pem/],
    ] as const;
    for (const [flags, message] of cases) {
      const { code, stderr } = await runCli(['serve', dir, '--port', '0', ...flags.split(' ')]);
      assert.match(stderr, message);
      assert.deepEqual([code, existsSync(dir)], [2, false]);
    }
  });
});
