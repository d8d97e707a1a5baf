/** A served stream as commands reach it, through a proxy that fails on demand. */
import type { TestContext } from 'node:test';
import { RemoteStore } from '../../../src/products/cli/remote/remote-store.ts';
import type { StreamAccess } from '../../../src/products/cli/store-access.ts';
import type { OpenOptions, Stream } from '../../../src/index.ts';
import type { ServeOptions } from '../../../src/server.ts';
import { served, type ServedStore } from '../../server/server-fixture.ts';
import { atEnd } from '../../support/at-end.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import { type CliProcess, startCli } from '../cli-process.ts';

interface ProxiedStream {
  readonly site: ServedStore;
  readonly proxy: FaultProxy;
  /** Of the proxy. */
  readonly url: string;
  /** The stream `s`, in the server's process. */
  readonly local: Stream;
  readonly remote: StreamAccess;
}

export async function proxiedStream(
  t: TestContext,
  options: ServeOptions = {},
  storeOptions: Partial<OpenOptions> = {},
): Promise<ProxiedStream> {
  const site = await served(t, options, storeOptions);
  const proxy = new FaultProxy(site.server.url);
  const url = await proxy.listen();
  atEnd(t, () => proxy.close());
  return { site, proxy, url, local: await site.store.stream('s'), remote: await remoteStream(t, url) };
}

export function remoteStream(t: TestContext, url: string): Promise<StreamAccess> {
  const store = new RemoteStore(url);
  atEnd(t, () => store[Symbol.asyncDispose]());
  return store.stream('s', {});
}

/** A command that does not outlive the test. */
export function startCommand(t: TestContext, ...args: readonly string[]): CliProcess {
  const child = startCli(...args);
  atEnd(t, () => child.kill('SIGKILL'));
  return child;
}
