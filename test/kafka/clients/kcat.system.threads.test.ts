import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import { succeed } from '../../cli/cli-process.ts';
import { makeCertificate } from '../../support/certificates.ts';
import { until } from '../../support/child-processes.ts';
import { startKafka } from '../../support/kafka.ts';
import { collect, numbered, openStore, StoreFolder, texts } from '../../support/test-store.ts';
import { kcat, serve, tryKcat, whyNoKafkaClients } from './programs.ts';

const TO_END = '-e -X fetch.wait.max.ms=20';
const lines = (values: readonly string[]): string => `${values.join('\n')}\n`;

describe('kcat', { skip: whyNoKafkaClients(), concurrency: 3 }, () => {
  test('the read command prints what kcat sent to the serve command', async (t) => {
    const { dir } = new StoreFolder(t);
    const { child, address } = await serve(t, dir, '--kafka', '0');
    const input = lines(numbered(1000, ''));
    await kcat(t, address, '-P -t numbers', input);
    // Another process reads only what has been flushed, which closing does.
    child.kill('SIGTERM');
    await once(child, 'exit');
    assert.equal(await succeed(['read', dir, 'numbers']), input);
  });

  for (const codec of ['gzip', 'snappy', 'lz4', 'zstd']) {
    test(`produces with ${codec}`, async (t) => {
      const { store, broker } = await startKafka(t);
      // Each record compresses by itself, wherever a batch ends, and a batch spans several LZ4 blocks.
      const values = numbered(1000, 'compressible '.repeat(20));
      const args = `-P -t logs -X compression.codec=${codec} -X linger.ms=100 -d msg`;
      const { code, stderr } = await tryKcat(t, broker.address, args, lines(values));
      assert.equal(code, 0, stderr);
      // librdkafka silently drops a codec if the broker's versions do not suit it.
      const used = [...stderr.matchAll(/Produce MessageSet with .* (\w+)\)$/gm)].map((match) => match[1]);
      assert.deepEqual([...new Set(used)], [codec]);
      assert.deepEqual(await texts((await store.stream('logs')).read()), values);
      assert.deepEqual(await kcat(t, broker.address, `-C -t logs ${TO_END} -X check.crcs=true`), values);
    });
  }

  test('keys, headers and tombstones arrive in the stream and come back', async (t) => {
    const { store, broker } = await startKafka(t);
    await kcat(t, broker.address, '-P -t users -K : -Z -H tag=1 -H tag=2 -H none', 'ada:admin\nada:\nkeyless\n');
    const stored = await collect((await store.stream('users')).read());
    assert.deepEqual(
      stored.map(({ key, value }) => [key?.toString(), value?.toString()]),
      [
        ['ada', 'admin'],
        ['ada', undefined],
        [undefined, 'keyless'],
      ],
    );
    assert.deepEqual(await kcat(t, broker.address, `-C -t users ${TO_END} -f %o|%K|%k|%S|%s|%h\\n`), [
      '0|3|ada|5|admin|tag=1,tag=2,none=NULL',
      '1|3|ada|-1||tag=1,tag=2,none=NULL',
      '2|-1||7|keyless|tag=1,tag=2,none=NULL',
    ]);
  });

  test('finds offsets by time in an ordinary stream', async (t) => {
    const { store, broker } = await startKafka(t);
    const stream = await store.stream('events');
    await stream.appendMany([1000, 3000, 2000, 4000].map((timestamp) => ({ value: 'x', timestamp })));
    for (const [time, offset] of [
      [1000, 0],
      [2000, 1],
      [3001, 3],
      [4001, -1],
    ]) {
      assert.deepEqual(await kcat(t, broker.address, `-Q -t events:0:${time}`), [`events [0] offset ${offset}`]);
    }
    assert.deepEqual(await kcat(t, broker.address, `-C -t events ${TO_END} -o s@1500 -f %T\\n`), [
      '3000',
      '2000',
      '4000',
    ]);
  });

  test('reaches the end of a topic whose last records were compacted away', async (t) => {
    const { store, broker } = await startKafka(t, {}, await openStore(t, { compaction: { tombstoneRetention: 0 } }));
    const stream = await store.stream('table', { cleanup: 'compact' });
    await stream.appendMany(['a', 'b', 'b', 'c'].map((key) => ({ key, value: key, timestamp: 1 })));
    await stream.append(null, { key: 'c', timestamp: 1 });
    await store.flush();
    await until('the tombstone is gone', async () => {
      await store.compact({ force: true });
      return (await collect(stream.read())).length === 2;
    });
    assert.deepEqual(await kcat(t, broker.address, `-C -t table ${TO_END} -f %o:%s\\n`), ['0:a', '2:b']);
    assert.deepEqual(await kcat(t, broker.address, `-C -t table ${TO_END} -o 3`), []);
  });

  test('a group resumes from its commits', async (t) => {
    const { broker } = await startKafka(t, { defaultPartitions: 3 });
    for (const round of ['first', 'second']) {
      const values = numbered(30, round);
      await kcat(t, broker.address, '-P -t jobs -K :', lines(values.map((value) => `${value}:${value}`)));
      const read = await kcat(t, broker.address, `-G workers ${TO_END} -X auto.offset.reset=earliest jobs`);
      assert.deepEqual(read.sort(), values.sort());
    }
  });

  test('SASL/PLAIN over TLS admits only the token', async (t) => {
    const { dir, parent } = new StoreFolder(t);
    const { certFile, keyFile } = await makeCertificate(parent, '127.0.0.1');
    const token = 'the-token-of-this-test';
    const tls = ['--kafka-tls-cert', certFile, '--kafka-tls-key', keyFile];
    const { address } = await serve(t, dir, '--kafka', '0', '--token', token, ...tls);
    const trust = ['-X', `ssl.ca.location=${certFile}`];
    const login = '-X security.protocol=SASL_SSL -X sasl.mechanism=PLAIN -X sasl.username=any -X sasl.password=';

    await kcat(t, address, `-P -t secrets ${login}${token}`, 'admitted\n', trust);
    const wrong = await tryKcat(t, address, `-P -t secrets ${login}wrong`, 'wrong\n', trust);
    assert.equal(wrong.code, 1);
    assert.match(wrong.stderr, /SASL authentication error/);
    const anonymous = '-P -t secrets -X security.protocol=SSL -X message.timeout.ms=1000';
    assert.equal((await tryKcat(t, address, anonymous, 'anonymous\n', trust)).code, 1);
    assert.deepEqual(await kcat(t, address, `-C -t secrets ${TO_END} ${login}${token}`, '', trust), ['admitted']);
  });
});
