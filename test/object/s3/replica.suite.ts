/** A replica in a bucket, whose writers die with their disks. */
import { test } from 'node:test';
import { loseDisks } from '../../replica/dead-disks.ts';
import type { S3Server } from '../../support/ceph-server.ts';
import { shortOrLong } from '../../support/length.ts';
import { SEED } from '../../support/seed.ts';
import { THREADS_IF_LONG } from '../../support/single-thread.ts';
import { StoreFolder } from '../../support/test-store.ts';
import { freshOptions } from './s3-fixture.ts';

export function s3ReplicaSuite(server: () => S3Server): void {
  test('a replica in S3 brings back a state that the store had, and every retained point is whole', (t) =>
    loseDisks(
      new StoreFolder(t, THREADS_IF_LONG),
      freshOptions(server()),
      Number(process.env['MILLRACE_REPLICA_KILLS'] ?? shortOrLong(3, 5)),
      SEED,
    ));
}
