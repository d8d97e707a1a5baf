import assert from 'node:assert/strict';
import { test } from 'node:test';
import { repeatIfLost, UPLOADS_MAX } from '../../src/backup/target/lost-uploads.ts';
import { MillraceError, verifyBackup } from '../../src/index.ts';
import { s3 } from '../../src/s3.ts';
import { openGateway } from '../object/s3/gateway-fixture.ts';
import { failure } from '../object/s3/scripted-fixture.ts';
import { StoreFolder } from '../support/test-store.ts';

test('a backup repeats the lost uploads of a segment, of WAL records, of its origin and of its state', async (t) => {
  const gateway = await openGateway(t);
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('s');
  await stream.append('flushed');
  await store.flush();
  await stream.append('in the WAL');
  let uploads = 0;
  gateway.fault = ({ method }) =>
    method === 'PUT' && (uploads += 1) % 2 === 1 ? failure(404, 'NoSuchUpload') : undefined;
  const target = s3(gateway.options);
  const { records, copiedObjects } = await (await folder.open({ readOnly: true })).backup(target);
  assert.deepEqual({ records, copiedObjects, uploads }, { records: 2, copiedObjects: 2, uploads: 8 });
  assert.deepEqual((await verifyBackup(target)).problems, []);
});

test('only a lost upload is repeated, and not for ever', async (t) => {
  for (const [reason, calls] of Object.entries({ NoSuchUpload: UPLOADS_MAX, EIO: 1 })) {
    const error = new MillraceError('ERR_MILLRACE_WRITE_FAILED', 'not written', { details: { reason } });
    const upload = t.mock.fn(() => Promise.reject(error));
    await assert.rejects(repeatIfLost(upload), error);
    assert.equal(upload.mock.callCount(), calls);
  }
});
