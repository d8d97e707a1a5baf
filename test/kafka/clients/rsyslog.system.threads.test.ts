import assert from 'node:assert/strict';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { finished } from '../../cli/cli-process.ts';
import { until } from '../../support/child-processes.ts';
import { startKafka } from '../../support/kafka.ts';
import { numbered, StoreFolder, texts } from '../../support/test-store.ts';
import { RSYSLOG, start, whyNoKafkaClients } from './programs.ts';

test('rsyslog ships a growing file into a stream', { skip: whyNoKafkaClients() }, async (t) => {
  const { store, broker } = await startKafka(t);
  const { parent } = new StoreFolder(t);
  const log = join(parent, 'app.log');
  const config = join(parent, 'rsyslog.conf');
  writeFileSync(log, '');
  // Without processInternalMessages, rsyslog would send its own messages to the system's log socket.
  writeFileSync(
    config,
    `global(workDirectory="${parent}" processInternalMessages="on" abortOnUncleanConfig="on" net.enableDNS="off")
    module(load="imfile")
    module(load="omkafka")
    template(name="line" type="string" string="%msg%")
    input(type="imfile" file="${log}" tag="app" ruleset="ship")
    ruleset(name="ship" queue.type="LinkedList" queue.workerThreads="1") {
      action(type="omkafka" broker=["${broker.address}"] topic="logs" template="line"
        confParam=["compression.codec=snappy", "enable.idempotence=true"])
    }
    action(type="omfile" file="${join(parent, 'internal.log')}")\n`,
  );
  const rsyslog = start(t, join(RSYSLOG, 'rsyslogd'), ['-n', '-iNONE', '-M', RSYSLOG, '-f', config]);
  const ended = finished(rsyslog);
  const shipped = async (): Promise<unknown[]> => {
    if (rsyslog.exitCode !== null) assert.fail((await ended).stderr);
    const stream = await store.findStream('logs');
    return stream === undefined ? [] : texts(stream.read());
  };

  const lines = numbered(1000, 'GET /orders/');
  for (const end of [500, 1000]) {
    appendFileSync(log, `${lines.slice(end - 500, end).join('\n')}\n`);
    await until(`the arrival of ${end} lines`, async () => (await shipped()).length >= end);
  }
  assert.deepEqual(await shipped(), lines);
});
