/** Translates between Kafka's topic configs and the settings of a stream. */
import type { Compression, KeyCompaction, StreamConfig } from '../../../index.ts';
import { KEY_TIMES } from '../../../internal.ts';

/** The configs that are set for a topic, by Kafka's names. */
export type Configs = Readonly<Record<string, string>>;

export const SETTINGS = ['compression', 'cleanup', 'retention', 'keyCompaction'] as const;
export type Setting = (typeof SETTINGS)[number];

const TIME_CONFIGS = {
  minLag: 'min.compaction.lag.ms',
  maxLag: 'max.compaction.lag.ms',
  tombstoneRetention: 'delete.retention.ms',
} as const;

/** The values of `compression.type` that ask for speed rather than for little space. */
const FAST_COMPRESSIONS = new Map<string | undefined, Compression>([
  ['uncompressed', 'none'],
  ['lz4', 'lz4'],
  ['snappy', 'lz4'],
]);

const SOURCES: Record<Setting, readonly string[]> = {
  compression: ['compression.type'],
  cleanup: ['cleanup.policy'],
  retention: ['cleanup.policy', 'retention.ms', 'retention.bytes'],
  keyCompaction: ['cleanup.policy', ...Object.values(TIME_CONFIGS)],
};

/** The settings that depend on any of these configs. */
export function settingsBehind(names: readonly string[]): Setting[] {
  return SETTINGS.filter((setting) => SOURCES[setting].some((name) => names.includes(name)));
}

export function listOf(text: string): string[] {
  return text.trim() === '' ? [] : text.split(',').map((item) => item.trim());
}

export function policiesOf(configs: Configs): string[] {
  return listOf(configs['cleanup.policy'] ?? 'delete');
}

export function settingsOf(configs: Configs): Required<Pick<StreamConfig, Setting>> {
  const policies = policiesOf(configs);
  const maxAge = boundOf(configs['retention.ms']);
  const maxBytes = boundOf(configs['retention.bytes']);
  return {
    compression: FAST_COMPRESSIONS.get(configs['compression.type']) ?? 'zstd',
    cleanup: policies.includes('compact') ? 'compact' : 'delete',
    retention: policies.includes('delete') ? { ...(maxBytes && { maxBytes }), ...(maxAge && { maxAge }) } : {},
    keyCompaction: policies.includes('compact') ? timesOf(configs) : {},
  };
}

/** Leaves out the lags that change nothing. A declared `delete.retention.ms` holds whatever the store's option is. */
function timesOf(configs: Configs): KeyCompaction {
  const defaults = { minLag: 0, maxLag: Number.MAX_SAFE_INTEGER, tombstoneRetention: -1 };
  const times = KEY_TIMES.map((name) => {
    return [name, Math.min(Number(configs[TIME_CONFIGS[name]] ?? defaults[name]), Number.MAX_SAFE_INTEGER)] as const;
  });
  return Object.fromEntries(times.filter(([name, time]) => time !== defaults[name]));
}

/** The engine's least bound is 1. Clients also say "for ever" with the largest 64-bit integer. */
function boundOf(text: string | undefined): number | undefined {
  const bound = Number(text);
  return Number.isSafeInteger(bound) && bound >= 0 ? Math.max(bound, 1) : undefined;
}

/**
 * What clients have set, corrected where the application has configured the stream otherwise. `storeRetention` is the
 * store's `compaction.tombstoneRetention`, which a stream without its own has.
 */
export function configsInForce(
  stored: Configs,
  { compression, cleanup, retention, keyCompaction = {} }: StreamConfig,
  storeRetention: number,
): Configs {
  const configs = { ...stored };
  const meant = settingsOf(stored);
  const { maxAge, maxBytes } = retention;
  if (meant.compression !== compression)
    configs['compression.type'] = compression === 'none' ? 'uncompressed' : compression;
  const expires = (maxAge ?? maxBytes) !== undefined;
  if (meant.cleanup !== cleanup || (expires && !policiesOf(stored).includes('delete'))) {
    configs['cleanup.policy'] = cleanup === 'compact' && expires ? 'compact,delete' : cleanup;
  }
  const { retention: bounds, keyCompaction: times } = settingsOf(configs);
  if (bounds.maxAge !== maxAge) configs['retention.ms'] = String(maxAge ?? -1);
  if (bounds.maxBytes !== maxBytes) configs['retention.bytes'] = String(maxBytes ?? -1);
  for (const name of KEY_TIMES) {
    const time = keyCompaction[name];
    if (time === times[name] || (name === 'tombstoneRetention' && (time ?? storeRetention) === times[name])) continue;
    if (time === undefined) Reflect.deleteProperty(configs, TIME_CONFIGS[name]);
    else configs[TIME_CONFIGS[name]] = String(time);
  }
  return configs;
}
