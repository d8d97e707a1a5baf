/** The settings of a stream as options of a command, and as lines for people. */
import { type Command, InvalidArgumentError } from 'commander';
import { type Cell, duration, size } from '../command/text.ts';
import { usageError } from '../command/usage.ts';
import type {
  Cleanup,
  Compression,
  KeyCompaction,
  Retention,
  StreamConfig,
  StreamMetadata,
  StreamOptions,
} from '../../index.ts';
import { KEY_TIMES } from '../../internal.ts';
import { bareDurationWarning, bareSizeWarning, isNoLimit } from '../../units/quantities.ts';
import { parseBytes, parseCompression, parseDuration, parseMetadata } from './arguments.ts';
import { warnOfBareNumbers } from './bare-numbers.ts';

/** `none` takes a limit away. */
type Limit = number | 'none';

export interface StreamSettings {
  readonly maxBytes?: Limit;
  readonly maxAge?: Limit;
  readonly deleteWhenEmpty?: boolean;
  readonly compression?: Compression;
  readonly cleanup?: Cleanup;
  readonly deletionDeadline?: Limit;
  readonly minCompactionLag?: Limit;
  readonly maxCompactionLag?: Limit;
  readonly tombstoneRetention?: Limit;
  readonly metadata?: StreamMetadata;
  /** No setting itself: the others may delete records without a question. */
  readonly yes?: true;
  /** Nor is this: the long names of those that seem to lack their unit. */
  readonly unitless?: readonly string[];
}

const TIME_FLAGS = {
  minLag: 'minCompactionLag',
  maxLag: 'maxCompactionLag',
  tombstoneRetention: 'tombstoneRetention',
} as const;
const TIME_LABELS = {
  minLag: 'min compaction lag',
  maxLag: 'max compaction lag',
  tombstoneRetention: 'tombstone retention',
};

export function withStreamSettings(command: Command): Command {
  const judges = {
    'max-bytes': bareSizeWarning,
    'max-age': bareDurationWarning,
    'deletion-deadline': bareDurationWarning,
    'min-compaction-lag': bareDurationWarning,
    'max-compaction-lag': bareDurationWarning,
    'tombstone-retention': bareDurationWarning,
  };
  return warnOfBareNumbers(command, judges)
    .option('--max-bytes <size>', 'retention: key, header and value bytes to keep, such as 10GiB, or none', parseSize)
    .option(
      '--max-age <duration>',
      'retention: how long to keep a record after its timestamp, such as 7d, or none',
      parseAge,
    )
    .option('--delete-when-empty', 'retention: delete the stream once --max-age has emptied it')
    .option('--no-delete-when-empty', 'keep the stream when it is empty (default)')
    .option('--compression <codec>', 'lz4 (default) or none; applies to new data', parseCompression)
    .option('--cleanup <policy>', 'delete, or compact to keep the latest record of each key', parseCleanup)
    .option('--min-compaction-lag <duration>', 'compact: leave younger records alone, or none', parseAge)
    .option('--max-compaction-lag <duration>', 'compact: start once a record has waited so long, or none', parseAge)
    .option('--tombstone-retention <duration>', 'compact: how long tombstones stay, or none for the default', parseAge)
    .option(
      '--deletion-deadline <duration>',
      'deadline for erasing the bytes of removed records, such as 24h, or none',
      parseAge,
    )
    .option('--metadata <json>', 'a JSON object of at most 16 KiB that replaces the metadata, or none', parseMetadata)
    .option('-y, --yes', 'do not ask on a terminal before a limit without a unit deletes records');
}

/** What the settings change in a stream that has `config`: a limit or time that is not named stays. */
export function streamOptionsOf(settings: StreamSettings, config: StreamConfig | undefined): StreamOptions {
  const { maxBytes, maxAge, deleteWhenEmpty, compression, cleanup, deletionDeadline, metadata } = settings;
  const retention = retentionOf(config?.retention ?? {}, settings);
  return {
    ...((maxBytes ?? maxAge ?? deleteWhenEmpty) === undefined ? {} : { retention }),
    ...(compression === undefined ? {} : { compression }),
    ...(cleanup === undefined ? {} : { cleanup }),
    ...keyTimesOf(config?.keyCompaction ?? {}, settings),
    ...(metadata === undefined ? {} : { metadata }),
    ...(deletionDeadline === undefined
      ? {}
      : { deletionDeadline: deletionDeadline === 'none' ? null : deletionDeadline }),
  };
}

export function describeConfig(config: StreamConfig): readonly (readonly [string, Cell])[] {
  const { maxBytes, maxAge, deleteWhenEmpty } = config.retention;
  const limits = [
    ...(maxBytes === undefined ? [] : [size(maxBytes)]),
    ...(maxAge === undefined ? [] : [duration(maxAge)]),
    ...(deleteWhenEmpty === true ? ['deleted when empty'] : []),
  ];
  return [
    ['compression', config.compression],
    ['cleanup', config.cleanup],
    ...KEY_TIMES.flatMap((name) => {
      const time = config.keyCompaction?.[name];
      return time === undefined ? [] : [[TIME_LABELS[name], duration(time)] as const];
    }),
    ['retention', limits.length === 0 ? 'unlimited' : limits.join(', ')],
    ['deletion deadline', config.deletionDeadline === undefined ? 'off' : duration(config.deletionDeadline)],
    ...(config.metadata === undefined ? [] : [['metadata', JSON.stringify(config.metadata)] as const]),
  ];
}

function retentionOf(before: Retention, { maxBytes, maxAge, deleteWhenEmpty }: StreamSettings): Retention {
  const kept = { maxBytes: maxBytes ?? before.maxBytes, maxAge: maxAge ?? before.maxAge };
  const expires = typeof kept.maxAge === 'number';
  if (deleteWhenEmpty === true && !expires) throw usageError('--delete-when-empty needs a stream with a --max-age');
  return {
    ...(typeof kept.maxBytes === 'number' ? { maxBytes: kept.maxBytes } : {}),
    ...(typeof kept.maxAge === 'number' ? { maxAge: kept.maxAge } : {}),
    ...(expires && (deleteWhenEmpty ?? before.deleteWhenEmpty) === true ? { deleteWhenEmpty: true } : {}),
  };
}

function keyTimesOf(before: KeyCompaction, settings: StreamSettings): StreamOptions {
  if (KEY_TIMES.every((name) => settings[TIME_FLAGS[name]] === undefined)) return {};
  const times = KEY_TIMES.map((name) => [name, settings[TIME_FLAGS[name]] ?? before[name]] as const);
  return { keyCompaction: Object.fromEntries(times.filter(([, time]) => typeof time === 'number')) };
}

function parseAge(text: string): Limit {
  return isNoLimit(text) ? 'none' : parseDuration(text);
}

function parseSize(text: string): Limit {
  return isNoLimit(text) ? 'none' : parseBytes(text);
}

function parseCleanup(text: string): Cleanup {
  if (text === 'delete' || text === 'compact') return text;
  throw new InvalidArgumentError('Use delete or compact.');
}
