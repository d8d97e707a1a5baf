/** Tests skip when their service is missing. These fail instead, so the system suite cannot pass without one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { whyNoKafkaClients } from '../kafka/clients/programs.ts';
import { RUNTIMES } from '../package/runtimes.ts';
import { whyNoCeph } from './ceph-server.ts';
import { hasProgram } from './child-processes.ts';
import { startChromium } from './chromium.ts';
import { whyNoDuckDb } from './duckdb.ts';
import { whyNoShim } from './fault-shim.ts';
import { findPostgres } from './postgres-server.ts';

test('PostgreSQL is installed', () => {
  const postgres = findPostgres();
  if ('missing' in postgres) assert.fail(postgres.missing);
});

test('the S3 server is installed', () => assert.equal(whyNoCeph(), undefined, whyNoCeph()));

test('a C compiler for the fault shim is installed', () => assert.equal(whyNoShim(), undefined, whyNoShim()));

test('DuckDB is installed', () => assert.equal(whyNoDuckDb(), undefined, whyNoDuckDb()));

test('promtool is installed', () => assert.ok(hasProgram('promtool'), 'run scripts/install-services'));

test('the Kafka clients are installed', () => assert.equal(whyNoKafkaClients(), undefined, whyNoKafkaClients()));

for (const { name, missing } of RUNTIMES) test(`${name} is installed`, () => assert.equal(missing, false));

test('Chromium starts', async () => {
  const chromium = await startChromium();
  if ('missing' in chromium) assert.fail(chromium.missing);
  await chromium.browser.close();
});
