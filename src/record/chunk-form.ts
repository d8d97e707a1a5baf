/** How the writer of a segment makes the chunks of a run. Readers need not know, so it is not stored. */
import { isHiddenName } from './feed-definition.ts';
import { type Compression, COMPRESSIONS, type StreamConfig } from './stream-config.ts';

/** `small` is LZ4 in chunks of about `SMALL_CHUNK_BYTES`, so that a point read has less to read and decompress. */
export type ChunkForm = Compression | 'small';
export const CHUNK_FORMS: readonly ChunkForm[] = [...COMPRESSIONS, 'small'];

/** For records that are not packed now. Chunks are small only where a user has chosen `lz4`. */
export function unpackedForm({ name, config }: { readonly name: string; readonly config: StreamConfig }): ChunkForm {
  if (config.compression === 'none') return 'none';
  return config.compression === 'lz4' && !isHiddenName(name) ? 'small' : 'lz4';
}
