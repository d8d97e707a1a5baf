/** Durations and sizes as people write them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkPostgresOptions } from '../../../src/backends/postgres/options.ts';
import { checkS3Options } from '../../../src/backends/s3/options.ts';
import type { OpenOptions } from '../../../src/index.ts';
import { MIB } from '../../../src/limits/limits.ts';
import { settingsOf } from '../../../src/store/config/options.ts';
import { checkObjectFilter } from '../../../src/store/maintenance/object-filter.ts';
import { coded, StoreFolder } from '../../support/test-store.ts';

const MINUTE = Temporal.Duration.from({ minutes: 1 });

function optionsWith(size: unknown, time: unknown): OpenOptions[] {
  const common = {
    dir: 'data',
    cacheBytes: size,
    maxRecordBytes: size,
    lockTimeout: time,
    tracking: { maxInterval: time },
  };
  const compaction = { deleteGrace: time, targetBytes: size, bytesPerSecond: size, maxBytes: size };
  return [
    { ...common, wal: { slotBytes: size, maxQueuedBytes: size, flushInterval: time }, compaction },
    { ...common, wal: false, diskless: { slotBytes: size, maxQueuedBytes: size, interval: time } },
  ] as OpenOptions[];
}

test('text and Temporal give open the same settings as numbers', () => {
  const settings = (size: unknown, time: unknown): unknown => optionsWith(size, time).map((each) => settingsOf(each));
  assert.deepEqual(settings('16MiB', '1m'), settings(16 * MIB, 60_000));
  assert.deepEqual(settings('16MiB', MINUTE), settings(16 * MIB, 60_000));
});

test('the backends take them too', () => {
  const bucket = { bucket: 'bucket' };
  assert.deepEqual(checkS3Options({ ...bucket, partBytes: '8MiB', requestTimeout: MINUTE }), {
    ...bucket,
    partBytes: 8 * MIB,
    requestTimeout: 60_000,
  });
  for (const name of ['connect', 'queue', 'statement', 'lock', 'idleTransaction', 'resolve'])
    assert.deepEqual(
      checkPostgresOptions({ [`${name}Timeout`]: '1m' }),
      checkPostgresOptions({ [`${name}Timeout`]: 60_000 }),
    );
});

test('so do the search for orphans and the list of objects', async (t) => {
  const store = await new StoreFolder(t).open();
  assert.equal((await store.removeOrphans({ minAge: '2h' })).orphans, 0);
  await assert.rejects(store.removeOrphans({ minAge: MINUTE }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'not 60000'));
  assert.deepEqual(checkObjectFilter({ maxBytes: '1MiB', committedBefore: new Date(5) }), {
    maxBytes: MIB,
    committedBefore: 5,
  });
});

test('what cannot be read or honoured is refused', () => {
  for (const [options, advice] of [
    [{ compaction: { deleteGrace: '60' } }, 'write the unit'],
    [{ compaction: { minInputs: '4B' } }, 'minInputs'],
    [{ cacheBytes: '1h' }, 'cacheBytes'],
    [{ wal: { flushInterval: 'never' } }, 'flushInterval'],
    [{ wal: false, tracking: { budget: 0.5 } }, 'requires a WAL'],
  ] as const)
    assert.throws(
      () => settingsOf({ dir: 'data', ...options } as OpenOptions),
      coded('ERR_MILLRACE_INVALID_ARGUMENT', advice),
    );
  const credentials = { accessKeyId: 'id', secretAccessKey: 'secret' };
  assert.throws(
    () => checkS3Options({ bucket: 'bucket', credentials: { ...credentials, sessiontoken: 'token' } }),
    coded('ERR_MILLRACE_INVALID_ARGUMENT', 'write credentials.sessionToken'),
  );
  assert.ok(
    checkS3Options({ bucket: 'bucket', credentials: { ...credentials, expiration: new Date(0), $source: {} } }),
  );
});
