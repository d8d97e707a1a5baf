/** The broker's configs. Those that have an effect come from the listener's options, and are read-only. */
import type { StreamConfig } from '../../../index.ts';
import { NODE_ID } from '../api.ts';
import {
  checkedValue,
  CONFIG_SOURCES,
  CONFIG_TYPES,
  type ConfigDefinition,
  type ConfigEntry,
  int,
  invalidConfig,
  long,
} from './config-table.ts';
import { invalidRequest, type TopicParts } from './requests.ts';
import type { Configs } from './stream-settings.ts';

/** Has no records. Its metadata holds what clients have set. */
const STREAM = '@kafka-broker';

/** These tune threads, replication and Kerberos, which do not exist here. */
const WITHOUT_EFFECT: ReadonlyMap<string, ConfigDefinition> = new Map([
  ['background.threads', int(10, 1)],
  ['num.io.threads', int(8, 1)],
  ['num.network.threads', int(3, 1)],
  ['num.replica.fetchers', int(1, 1)],
  ['follower.replication.throttled.rate', long(2n ** 63n - 1n, 0)],
  ['leader.replication.throttled.rate', long(2n ** 63n - 1n, 0)],
  ['replica.alter.log.dirs.io.max.bytes.per.second', long(2n ** 63n - 1n, 0)],
  ['sasl.kerberos.min.time.before.relogin', long(60_000, 0)],
]);

/** The broker's names for the defaults of topic configs. */
const TOPIC_DEFAULTS = {
  'compression.type': 'compression.type',
  'log.cleaner.delete.retention.ms': 'delete.retention.ms',
  'log.cleanup.policy': 'cleanup.policy',
  'log.message.timestamp.type': 'message.timestamp.type',
  'log.retention.bytes': 'retention.bytes',
  'log.retention.ms': 'retention.ms',
  'log.segment.bytes': 'segment.bytes',
  'message.max.bytes': 'max.message.bytes',
  'min.insync.replicas': 'min.insync.replicas',
};

/** One broker's configs, or the defaults for all. */
type Scope = 'broker' | 'cluster';

export function scopeOf(resourceName: string): Scope {
  if (resourceName === '') return 'cluster';
  if (resourceName === String(NODE_ID)) return 'broker';
  throw invalidRequest(`a broker's name must be ${NODE_ID} or empty, not ${resourceName}`);
}

export function brokerDefinition(name: string): ConfigDefinition {
  const definition = WITHOUT_EFFECT.get(name);
  if (definition !== undefined) return definition;
  throw invalidConfig(`the broker config ${name} cannot be altered: use a topic config or an option of the listener`);
}

export async function describeBroker(scope: Scope, parts: TopicParts): Promise<ConfigEntry[]> {
  const config = (await parts.context.store.catalogue.describe(STREAM))?.config;
  const scopes: Scope[] = scope === 'broker' ? ['broker', 'cluster'] : ['cluster'];
  const entries = [...WITHOUT_EFFECT].map(([name, { type, fallback }]) => {
    const source = scopes.find((each) => storedIn(config, each)[name] !== undefined);
    const value = (source && storedIn(config, source)[name]) ?? fallback;
    return {
      name,
      value,
      readOnly: false,
      configSource: CONFIG_SOURCES[source ?? 'default'],
      configType: CONFIG_TYPES[type],
    };
  });
  if (scope === 'broker') return [...fixedEntries(parts), ...entries];
  return entries.filter(({ configSource }) => configSource === CONFIG_SOURCES.cluster);
}

export async function alterBroker(
  scope: Scope,
  edit: (configs: Configs) => ReadonlyMap<string, string>,
  validateOnly: boolean,
  { context }: TopicParts,
): Promise<void> {
  const checked = (configs: Configs): Configs =>
    Object.fromEntries(
      [...edit(configs)].map(([name, value]) => [name, checkedValue(name, value, brokerDefinition(name))]),
    );
  checked({});
  if (validateOnly) return;
  await context.store.catalogue.change(await context.store.stream(STREAM), (config) => ({
    metadata: { ...config.metadata, [scope]: checked(storedIn(config, scope)) },
  }));
}

function storedIn(config: StreamConfig | undefined, scope: Scope): Configs {
  return (config?.metadata?.[scope] ?? {}) as Configs;
}

function fixedEntries({ context: { settings }, topics }: TopicParts): ConfigEntry[] {
  const options = {
    'auto.create.topics.enable': settings.autoCreateTopics,
    'broker.id': NODE_ID,
    'connections.max.idle.ms': settings.idleTimeout,
    'default.replication.factor': 1,
    'delete.topic.enable': true,
    'group.initial.rebalance.delay.ms': settings.initialRebalanceDelay,
    'group.min.session.timeout.ms': settings.minSessionTimeout,
    'max.connections': settings.maxConnections,
    'node.id': NODE_ID,
    'num.partitions': settings.defaultPartitions,
    'offsets.retention.minutes': Math.min(Math.ceil(settings.offsetsRetention / 60_000), 2 ** 31 - 1),
    'socket.request.max.bytes': settings.maxRequestBytes,
  };
  const entry = (name: string, { type, fallback }: Pick<ConfigDefinition, 'type' | 'fallback'>): ConfigEntry => ({
    name,
    value: fallback,
    readOnly: true,
    configSource: CONFIG_SOURCES.staticBroker,
    configType: CONFIG_TYPES[type],
  });
  return [
    ...Object.entries(options).map(([name, value]) =>
      entry(name, { type: typeof value === 'number' ? 'int' : 'boolean', fallback: String(value) }),
    ),
    ...Object.entries(TOPIC_DEFAULTS).map(([name, ofTopic]) => entry(name, topics.configTable.definition(ofTopic))),
  ];
}
