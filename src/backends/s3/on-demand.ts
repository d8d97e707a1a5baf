/** S3 for a program that may never use it: `millrace/s3` imports the SDK statically, which its bundler would follow. */
import type { ObjectStoreComponent } from '../../object/object-store.ts';
import type { S3Options } from './options.ts';

/** Resolves with `s3`. `ERR_MILLRACE_UNSUPPORTED`: the SDK is not installed. */
export async function loadS3(): Promise<(options: S3Options) => ObjectStoreComponent> {
  await (await import('./sdk.ts')).loadSdk();
  return (await import('./s3-object-store.ts')).describeS3Store;
}
