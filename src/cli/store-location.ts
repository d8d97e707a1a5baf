/** The argument that names a store by its directory or by the URL of its server. */
import { Argument } from 'commander';
import { parseDirectory } from './arguments.ts';
import { type AccessMode, openDirectory } from './directory-access.ts';
import { usageError } from './failure.ts';
import type { StoreAccess } from './store-access.ts';

const SERVER_URL = /^https?:\/\//i;

export function storeArgument(): Argument {
  const description = 'directory of the store, or the http(s) URL of its server (token: MILLRACE_TOKEN)';
  return new Argument('<store>', description).argParser((text) =>
    SERVER_URL.test(text) ? text : parseDirectory(text),
  );
}

/** `location` is the value of `storeArgument`. */
export async function accessStore(location: string, mode: AccessMode, objects?: string): Promise<StoreAccess> {
  if (!SERVER_URL.test(location)) return openDirectory(location, mode, objects);
  if (objects !== undefined) throw usageError('--objects must not be used with a URL: the server knows its objects');
  const { RemoteStore } = await import('./remote/remote-store.ts');
  return new RemoteStore(location);
}
