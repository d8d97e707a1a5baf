/** The `config` column: a stream's settings and metadata. */
import type { Compression, StreamConfig } from '../../record/stream-config.ts';
import { checkConfig } from '../commands/checks.ts';

export interface StoredConfig extends Omit<StreamConfig, 'compression' | 'metadata'> {
  readonly compression: string;
  /** JSON text in a string. As jsonb it would lose its key order, and could hold no U+0000 or lone surrogate. */
  readonly metadata?: string;
}

/**
 * Follows the codec's name where there is metadata. A process that knows no metadata writes the column back without it
 * at every commit, but refuses a row with an unknown codec.
 */
const METADATA_MARK = ' in format version 6';

export function storedConfig(settings: StreamConfig, metadata: string | undefined): StoredConfig {
  const { metadata: _, ...stored } = settings;
  return metadata === undefined ? stored : { ...stored, compression: stored.compression + METADATA_MARK, metadata };
}

/** The config without its metadata. */
export function settingsOf({ metadata: _, ...stored }: StoredConfig): StreamConfig {
  return checkConfig({ ...stored, compression: stored.compression.replace(METADATA_MARK, '') as Compression });
}
