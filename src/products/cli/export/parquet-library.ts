/** The parts of `hyparquet-writer` that write a file's structure. The package is optional. */
import type { ByteWriter } from 'hyparquet-writer';
import type { writePageHeader } from 'hyparquet-writer/src/datapage.js';
import type { deltaBinaryPack } from 'hyparquet-writer/src/delta.js';
import type { writeRleBitPackedHybrid } from 'hyparquet-writer/src/encoding.js';
import type { writeMetadata } from 'hyparquet-writer/src/metadata.js';
import { loaded } from '../../command/open-place.ts';

export interface Library {
  readonly ByteWriter: typeof ByteWriter;
  readonly writePageHeader: typeof writePageHeader;
  readonly writeRleBitPackedHybrid: typeof writeRleBitPackedHybrid;
  readonly writeMetadata: typeof writeMetadata;
  readonly deltaBinaryPack: typeof deltaBinaryPack;
}

export type Metadata = Parameters<typeof writeMetadata>[1];
export type ChunkMetadata = NonNullable<Metadata['row_groups'][number]['columns'][number]['meta_data']>;
export type PageHeader = Parameters<typeof writePageHeader>[1];

const PACKAGE = 'hyparquet-writer';
const MODULES: readonly string[] = ['bytewriter', 'datapage', 'delta', 'encoding', 'metadata'];

/** Throws `ERR_MILLRACE_UNSUPPORTED` if the package is not installed. */
export async function loadLibrary(): Promise<Library> {
  const load = (): Promise<object[]> =>
    Promise.all(MODULES.map((name) => importUnbundled(`${PACKAGE}/src/${name}.js`)));
  return Object.assign({}, ...(await loaded(PACKAGE, load))) as Library;
}

/** A bundler would fail on a package that is not installed. */
function importUnbundled(name: string): Promise<object> {
  return import(/* webpackIgnore: true */ /* @vite-ignore */ name) as Promise<object>;
}
