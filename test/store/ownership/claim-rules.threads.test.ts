import assert from 'node:assert/strict';
import { test } from 'node:test';
import { agree } from '../../../src/base/facts.ts';
import { S3_MODULE } from '../../../src/object/own-modules.ts';
import type { Location } from '../../../src/store/ownership/claim-format.ts';
import { isFromElsewhere, locationOf } from '../../../src/store/ownership/claim-rules.ts';

function bucket(options: object, stamp: number): Location {
  const given = { endpoint: 'http://127.0.0.1:1', bucket: 'b', prefix: 'p/', ...options };
  return locationOf({ module: S3_MODULE, options: given }, () => assert.fail('a bucket is no file'), stamp);
}

test('a claim came from elsewhere in another bucket or prefix, or in a later copy behind another endpoint', () => {
  const claim = { key: '', owner: {}, location: bucket({}, 1_000) };
  const endpoint = 'http://localhost:1';
  const credentials = { accessKeyId: 'dummy', secretAccessKey: 'dummy' };
  const same = [bucket({ endpoint }, 1_000), bucket({ credentials }, 2_000), bucket({}, 0)];
  const others = [bucket({ bucket: 'c' }, 1_000), bucket({ prefix: 'q/' }, 1_000), bucket({ endpoint }, 2_000)];
  assert.deepEqual(
    [...same, ...others].map((here) => isFromElsewhere(claim, here)),
    [false, false, false, true, true, true],
  );
});

test('owners differ only in facts that both know', () => {
  const schema = { database: '5', table: '9', system15: '1' };
  assert.ok(agree(schema, { database: '5', table: '9', system17: '2' }), 'after pg_upgrade');
  assert.ok(!agree(schema, { ...schema, system15: '2' }), 'a dump in another cluster may get the same oids');
  assert.ok(agree({ inode: '7' }, { inode: '7', birth: '1' }), 'a mount without birth times');
  assert.ok(!agree({ inode: '7', birth: '2' }, { inode: '7', birth: '1' }), 'a copy on another fresh volume');
});
