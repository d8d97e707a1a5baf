/**
 * The AWS SDK, an optional peer. Every program's bundler reaches this folder, and fails on a static import of a package
 * that is not installed. It accepts a dynamic import within `try`, and still bundles the package where it is installed.
 */
import type * as Sdk from '@aws-sdk/client-s3';
import { messageOf } from '../../base/any-error.ts';
import { assert } from '../../base/assert.ts';
import { MillraceError } from '../../errors/millrace-error.ts';

const NAME = '@aws-sdk/client-s3';

let loaded: typeof Sdk | undefined;

/** After `loadSdk` or `useSdk`. */
export function sdk(): typeof Sdk {
  assert(loaded !== undefined, 'the AWS SDK is loaded');
  return loaded;
}

/** A bundler that splits a CommonJS package off gives it only a default export. */
export function useSdk(module: typeof Sdk | { readonly default: typeof Sdk }): void {
  loaded = 'S3Client' in module ? module : module.default;
}

/** `ERR_MILLRACE_UNSUPPORTED`: it is not installed. */
export async function loadSdk(): Promise<void> {
  if (loaded !== undefined) return;
  try {
    useSdk(await import('@aws-sdk/client-s3'));
  } catch (cause) {
    // An installed package that could not be read, as for lack of descriptors, is named by its path.
    if (!messageOf(cause).includes(`'${NAME}'`)) throw cause;
    const message = `S3 requires the package ${NAME}: npm install ${NAME}`;
    throw new MillraceError('ERR_MILLRACE_UNSUPPORTED', message, { cause });
  }
}
