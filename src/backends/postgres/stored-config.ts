/** The `config` column: a stream's settings and metadata. */
import type { Compression, StreamConfig } from '../../record/stream-config.ts';
import { checkConfig } from '../../coordinator/commands/checks.ts';

export interface StoredConfig extends Omit<StreamConfig, 'compression' | 'metadata'> {
  readonly compression: string;
  /** JSON text in a string. As jsonb it would lose its key order, and could hold no U+0000 or lone surrogate. */
  readonly metadata?: string;
  /** As in `StreamRow`. */
  readonly lastRecordAt?: number;
  /** Its `deletionTime`, if it has one. Only queries read it. */
  readonly deleteAfter?: number;
}

/**
 * Follows the codec's name where there is metadata. A process that knows no metadata writes the column back without it
 * at every commit, but refuses a row with an unknown codec.
 */
const METADATA_MARK = ' in format version 6';
/** Takes its place under `deleteWhenEmpty`, for the same reason. */
const DELETION_MARK = ' in format version 9';
/** Takes the place of both under `keyCompaction`. */
const KEY_TIMES_MARK = ' in format version 10';

/** The streams of a commit often share their config. */
let latest: { readonly stored: StoredConfig; readonly settings: StreamConfig } | undefined;

export function storedConfig(
  settings: Omit<StreamConfig, 'metadata'>,
  metadata: string | undefined,
  lastRecordAt?: number,
  deleteAfter: number = Infinity,
): StoredConfig {
  const deletes = settings.retention.deleteWhenEmpty === true;
  const isTimed = settings.keyCompaction !== undefined;
  if (!deletes && !isTimed && metadata === undefined) return settings;
  return {
    ...settings,
    compression: settings.compression + (isTimed ? KEY_TIMES_MARK : deletes ? DELETION_MARK : METADATA_MARK),
    ...(metadata === undefined ? {} : { metadata }),
    ...(lastRecordAt === undefined ? {} : { lastRecordAt }),
    ...(deleteAfter === Infinity ? {} : { deleteAfter }),
  };
}

/** The config without its metadata. */
export function settingsOf(stored: StoredConfig): StreamConfig {
  if (latest?.stored === stored) return latest.settings;
  const { metadata: _, ...settings } = stored;
  const compression = stored.compression
    .replace(METADATA_MARK, '')
    .replace(DELETION_MARK, '')
    .replace(KEY_TIMES_MARK, '') as Compression;
  latest = { stored, settings: checkConfig({ ...settings, compression }) };
  return latest.settings;
}
