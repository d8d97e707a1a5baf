/** Kafka's topic configs: their types, their defaults here, and the values that the engine cannot honour. */
import type { BrokerContext } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { type Configs, listOf, policiesOf } from './stream-settings.ts';

export const CONFIG_TYPES = { boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7 } as const;
export const CONFIG_SOURCES = { topic: 1, broker: 2, cluster: 3, staticBroker: 4, default: 5 } as const;

export interface ConfigDefinition {
  readonly type: keyof typeof CONFIG_TYPES;
  readonly fallback: string;
  /** Completes "must be". */
  readonly expected: string;
  accepts(value: string): boolean;
}

export interface ConfigEntry {
  readonly name: string;
  readonly value: string;
  readonly readOnly: boolean;
  readonly configSource: number;
  readonly configType: number;
  /** The default that the value overrides. */
  readonly overridden?: string;
}

const LONG_MAX: bigint = 2n ** 63n - 1n;
/** All of a topic's configs must fit a stream's metadata. */
const VALUE_LENGTH_MAX = 1_024;

export function long(
  fallback: number | bigint,
  least: number | bigint,
  most: number | bigint = LONG_MAX,
): ConfigDefinition {
  return {
    type: 'long',
    fallback: String(fallback),
    expected: `an integer from ${least} to ${most}`,
    accepts: (value) => /^[+-]?\d{1,20}$/.test(value) && BigInt(value) >= least && BigInt(value) <= most,
  };
}

export function int(fallback: number, least: number, most: number = 2 ** 31 - 1): ConfigDefinition {
  return { ...long(fallback, least, most), type: 'int' };
}

function matching(type: ConfigDefinition['type'], fallback: string, form: RegExp, expected: string): ConfigDefinition {
  const accepts = (value: string): boolean =>
    (type === 'list' ? listOf(value) : [value]).every((item) => form.test(item));
  return { type, fallback, expected, accepts };
}

function oneOf(...values: [fallback: string, ...others: string[]]): ConfigDefinition {
  return matching('string', values[0], new RegExp(`^(${values.join('|')})$`), `one of ${values.join(', ')}`);
}

const OFF = matching('boolean', 'false', /^(true|false)$/i, 'true or false');
const REPLICAS = matching('list', '', /^(\d+:\d+|\*)$/, 'a list of partition:broker, or *');
const TIMESTAMP_BOUNDS = ['difference', 'before', 'after'].map((kind) => `message.timestamp.${kind}.max.ms`);

/** These tune files, replication and tiers that do not exist here, or ask for less than the engine does anyway. */
const WITHOUT_EFFECT: Record<string, ConfigDefinition> = {
  'compression.gzip.level': matching('int', '-1', /^(-1|[1-9])$/, '-1, or from 1 to 9'),
  'compression.lz4.level': int(9, 1, 17),
  'compression.zstd.level': int(3, -131_072, 22),
  'file.delete.delay.ms': long(60_000, 0),
  'flush.messages': long(LONG_MAX, 1),
  'flush.ms': long(LONG_MAX, 0),
  'follower.replication.throttled.replicas': REPLICAS,
  'index.interval.bytes': int(4_096, 0),
  'leader.replication.throttled.replicas': REPLICAS,
  'local.retention.bytes': long(-2, -2),
  'local.retention.ms': long(-2, -2),
  'message.downconversion.enable': OFF,
  preallocate: OFF,
  'remote.log.copy.disable': OFF,
  'remote.log.delete.on.disable': OFF,
  'segment.bytes': int(2 ** 30, 14),
  'segment.index.bytes': int(10 * 2 ** 20, 4),
  'segment.jitter.ms': long(0, 0),
  'unclean.leader.election.enable': OFF,
};

export class ConfigTable {
  readonly #definitions: ReadonlyMap<string, ConfigDefinition>;

  constructor({ store, settings }: Pick<BrokerContext, 'store' | 'settings'>) {
    const { tombstoneRetention, dirtyRatio, maxFirstGenerationAge } = store.catalogue.compaction;
    const definitions: Record<string, ConfigDefinition> = {
      'cleanup.policy': matching('list', 'delete', /^(compact|delete)$/, 'compact, delete or both'),
      'compression.type': oneOf('producer', 'uncompressed', 'lz4', 'gzip', 'snappy', 'zstd'),
      'max.message.bytes': int(settings.maxMessageBytes, 0),
      'message.timestamp.type': oneOf('CreateTime', 'LogAppendTime'),
      'retention.bytes': long(-1, -LONG_MAX - 1n),
      'retention.ms': long(-1, -1),
      'delete.retention.ms': long(tombstoneRetention, 0),
      'max.compaction.lag.ms': long(LONG_MAX, 1),
      'min.compaction.lag.ms': long(0, 0),
      'segment.ms': long(Math.max(604_800_000, maxFirstGenerationAge), 1),
      'min.cleanable.dirty.ratio': {
        type: 'double',
        fallback: String(dirtyRatio),
        expected: 'a number from 0 to 1',
        accepts: (value) => /^[\d.e+-]+$/i.test(value) && Number(value) >= 0 && Number(value) <= 1,
      },
      'message.format.version': matching('string', '3.0-IV1', /^(0\.11|[1-4]\.\d)[\d.]*(-IV\d)?$/, '0.11.0 or later'),
      // Kafka caps it at the number of replicas, so one broker satisfies any value.
      'min.insync.replicas': int(1, 1),
      'remote.storage.enable': matching('boolean', 'false', /^false$/i, 'false, because the store places its segments'),
      ...Object.fromEntries(TIMESTAMP_BOUNDS.map((name) => [name, long(LONG_MAX, 0)])),
      ...WITHOUT_EFFECT,
    };
    this.#definitions = new Map(Object.entries(definitions));
  }

  definition(name: string): ConfigDefinition {
    const definition = this.#definitions.get(name);
    if (definition === undefined) throw invalidConfig(`there is no topic config ${name}`);
    return definition;
  }

  /** All configs of a topic as they are stored. Throws `INVALID_CONFIG`. */
  checked(given: Iterable<readonly [name: string, value: string | null]>): Configs {
    const configs: Record<string, string> = {};
    for (const [name, value] of given) configs[name] = checkedValue(name, value, this.definition(name));
    const { 'min.compaction.lag.ms': minLag = 0, 'max.compaction.lag.ms': maxLag = LONG_MAX } = configs;
    if (policiesOf(configs).includes('compact') && BigInt(minLag) > BigInt(maxLag)) {
      throw invalidConfig(`min.compaction.lag.ms (${minLag}) must be at most max.compaction.lag.ms (${maxLag})`);
    }
    const bound = TIMESTAMP_BOUNDS.find((name) => Number.isSafeInteger(Number(configs[name])));
    if (bound !== undefined && configs['message.timestamp.type'] !== 'LogAppendTime') {
      throw invalidConfig(`${bound} is not supported: records are accepted whatever their timestamps`);
    }
    return configs;
  }

  /** Every config of a topic, with the defaults. */
  describe(configs: Configs): ConfigEntry[] {
    return [...this.#definitions].map(([name, { type, fallback }]) => {
      const [value, configType] = [configs[name], CONFIG_TYPES[type]];
      return value === undefined
        ? { name, configType, readOnly: false, value: fallback, configSource: CONFIG_SOURCES.default }
        : { name, configType, readOnly: false, value, configSource: CONFIG_SOURCES.topic, overridden: fallback };
    });
  }
}

export function checkedValue(name: string, value: string | null, definition: ConfigDefinition): string {
  if (value === null) throw invalidConfig(`${name} must not be null`);
  if (value.length > VALUE_LENGTH_MAX) throw invalidConfig(`${name} must be at most ${VALUE_LENGTH_MAX} characters`);
  if (!definition.accepts(value.trim())) throw invalidConfig(`${name} must be ${definition.expected}, not "${value}"`);
  return definition.type === 'boolean' ? value.trim().toLowerCase() : listOf(value).join(',');
}

export function invalidConfig(message: string): KafkaError {
  return new KafkaError('INVALID_CONFIG', message);
}
