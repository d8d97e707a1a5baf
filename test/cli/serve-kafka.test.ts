import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { suite, test } from 'node:test';
import { atEnd } from '../support/at-end.ts';
import { makeCertificate } from '../support/certificates.ts';
import { kafkaFor } from '../support/kafka.ts';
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

  test('refuses wrong flags before it creates a store', async (t) => {
    const { dir, parent } = new StoreFolder(t);
    const { certFile, keyFile } = await makeCertificate(parent, 'server');
    writeFileSync(keyFile, generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }));
    const cases = [
      ['--no-kafka-auto-create', /need --kafka/],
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
