/** What opening does to an existing stream. It removes no records, and leaves the limits to `configure`. */
import { MillraceError } from '../errors/millrace-error.ts';
import { haveSameSettings, metadataTextOf, STREAM_CONFIG_DEFAULT, type StreamConfig } from '../record/stream-config.ts';
import { configOf, type Opening } from './stream-options.ts';
import { hasOnlyPlainLabel } from './topic-settings.ts';

/** Whether it has no setting, as when a reader or a Kafka client has created the stream. */
export function isBlank(config: StreamConfig): boolean {
  if (!haveSameSettings(config, STREAM_CONFIG_DEFAULT)) return false;
  return metadataTextOf(config) === undefined || hasOnlyPlainLabel(config);
}

/** What `opening` makes of a stream's `config`. `isUnwritten`: it, or its topic, has never had a record. */
export function openedConfig(
  stream: string,
  config: StreamConfig,
  opening: Opening,
  isUnwritten: boolean,
): StreamConfig {
  if (isUnwritten && isBlank(config)) return configOf(opening.config, config);
  const wanted = configOf(opening.changes ?? {}, config);
  // A compacted stream's `maxBytes` does not count its replaced values, which would then push out live ones.
  const keepsLess = wanted.cleanup === 'compact' || config.retention.maxBytes !== undefined;
  if (isUnwritten || wanted.cleanup === config.cleanup || !keepsLess) return wanted;
  throw new MillraceError(
    'ERR_MILLRACE_INVALID_ARGUMENT',
    `opening stream ${JSON.stringify(stream)} must not change its cleanup from ${config.cleanup} to ${wanted.cleanup}, ` +
      'which can remove records: put it under ifNew, or make the change with configure()',
    { details: { stream, option: 'cleanup' } },
  );
}
