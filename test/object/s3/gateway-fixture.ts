/** A bucket in memory, behind a gateway that may answer in its place. */
import type { TestContext } from 'node:test';
import type { S3Options } from '../../../src/backends/s3/options.ts';
import { S3ObjectStore } from './loaded-store.ts';
import { atEnd } from '../../support/at-end.ts';
import { MemoryBucket } from '../../support/memory-bucket.ts';
import { type ReceivedRequest, type ScriptedAnswer, ScriptedServer } from '../../support/scripted-server.ts';
import { impatient } from './s3-fixture.ts';

export interface Gateway {
  readonly bucket: MemoryBucket;
  readonly server: ScriptedServer;
  readonly options: S3Options;
  readonly objects: S3ObjectStore;
  /** A request that it does not answer goes to the bucket. */
  fault?: ((request: ReceivedRequest) => ScriptedAnswer | undefined) | undefined;
}

export async function openGateway(t: TestContext, more: Partial<S3Options> = {}): Promise<Gateway> {
  const [server, bucket] = [new ScriptedServer(), new MemoryBucket()];
  const credentials = { accessKeyId: 'dummy-id', secretAccessKey: 'dummy-secret' };
  const options = { bucket: 'bucket', endpoint: await server.listen(), credentials, attempts: 1, ...more };
  const gateway: Gateway = { bucket, server, options, objects: new S3ObjectStore(options, impatient) };
  server.script((request) => gateway.fault?.(request) ?? bucket.answer(request));
  atEnd(t, () => gateway.objects.close().then(() => server.close()));
  return gateway;
}
