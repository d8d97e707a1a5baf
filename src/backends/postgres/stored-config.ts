/** The `config` column: a stream's settings and metadata. */
import type { StreamConfig } from '../../record/stream-config.ts';
import { checkConfig } from '../../coordinator/commands/checks.ts';

export interface StoredConfig extends Omit<StreamConfig, 'metadata'> {
  /** JSON text in a string. As jsonb it would lose its key order, and could hold no U+0000 or lone surrogate. */
  readonly metadata?: string;
  /** As in `StreamRow`. */
  readonly lastRecordAt?: number;
  /** Its `deletionTime`, if it has one. Only queries read it. */
  readonly deleteAfter?: number;
}

/** The streams of a commit often share their config. */
let latest: { readonly stored: StoredConfig; readonly settings: StreamConfig } | undefined;

export function storedConfig(
  settings: Omit<StreamConfig, 'metadata'>,
  metadata: string | undefined,
  lastRecordAt?: number,
  deleteAfter: number = Infinity,
): StoredConfig {
  if (settings.retention.deleteWhenEmpty !== true && metadata === undefined) return settings;
  return {
    ...settings,
    ...(metadata === undefined ? {} : { metadata }),
    ...(lastRecordAt === undefined ? {} : { lastRecordAt }),
    ...(deleteAfter === Infinity ? {} : { deleteAfter }),
  };
}

/** The config without its metadata. */
export function settingsOf(stored: StoredConfig): StreamConfig {
  if (latest?.stored === stored) return latest.settings;
  const { metadata: _, ...settings } = stored;
  latest = { stored, settings: checkConfig(settings) };
  return latest.settings;
}
