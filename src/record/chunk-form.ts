/** How the writer of a segment makes the chunks of a run. Readers need not know, so it is not stored. */
import { type Compression, COMPRESSIONS } from './stream-config.ts';

/** `small` is LZ4 in chunks of about `SMALL_CHUNK_BYTES`, so that a point read has less to read and decompress. */
export type ChunkForm = Compression | 'small';
export const CHUNK_FORMS: readonly ChunkForm[] = [...COMPRESSIONS, 'small'];

/** For the records of a user's stream that are not packed now. Those that will be packed later get large LZ4 chunks. */
export function unpackedForm(compression: Compression): ChunkForm {
  if (compression === 'none') return 'none';
  return compression === 'lz4' ? 'small' : 'lz4';
}
