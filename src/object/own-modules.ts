/**
 * How descriptors name the modules of millrace's own object stores. Not by their URLs: in a program that was bundled
 * that is the URL of the whole program, and a worker that imported it would run it.
 */
import type { ObjectStore } from './object-store.ts';
export const DIRECTORY_MODULE = 'millrace:directory';
export const S3_MODULE = 'millrace:s3';

export interface ObjectStoreModule {
  openObjectStore(
    options: Readonly<Record<string, unknown>>,
    shared?: SharedArrayBuffer,
  ): ObjectStore | Promise<ObjectStore>;
}

/** Those that this thread has, so that it need not find their files, which an install may have removed. */
export const loadedModules: Map<string, ObjectStoreModule> = new Map();
