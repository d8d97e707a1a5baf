/** An S3 store in front of a server that answers as a test says. */
import type { TestContext } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import { S3ObjectStore } from './loaded-store.ts';
import { type Script, type ScriptedAnswer, ScriptedServer } from '../../support/scripted-server.ts';
import { impatient } from './s3-fixture.ts';

export interface Scripted {
  readonly store: S3ObjectStore;
  readonly server: ScriptedServer;
  readonly clock: ManualClock;
}

/** Its prefix is `p/`. */
export async function scripted(t: TestContext, script: Script): Promise<Scripted> {
  const server = new ScriptedServer();
  server.script(script);
  const credentials = { accessKeyId: 'id-of-the-test', secretAccessKey: 'secret-of-the-test' };
  const options = { bucket: 'bucket', prefix: 'p/', endpoint: await server.listen(), credentials };
  const clock = new ManualClock();
  const store = new S3ObjectStore(options, { ...impatient, clock });
  t.after(() => store.close().then(() => server.close()));
  return { store, server, clock };
}

export function failure(status: number, code: string): ScriptedAnswer {
  return { status, body: `<Error><Code>${code}</Code></Error>` };
}

/** With `next`, a truncated page. */
export function page(keys: readonly string[], next?: string): ScriptedAnswer {
  const contents = keys.map((key) => `<Contents><Key>p/${key}</Key><Size>1</Size></Contents>`).join('');
  const more = `<IsTruncated>${next !== undefined}</IsTruncated>`;
  const token = next === undefined ? '' : `<NextContinuationToken>${next}</NextContinuationToken>`;
  return { body: `<ListBucketResult>${more}${token}${contents}</ListBucketResult>` };
}

export function parameter(url: string, name: string): string | undefined {
  return new URLSearchParams(url.split('?')[1]).get(name) ?? undefined;
}
