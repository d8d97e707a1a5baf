/** DescribeConfigs. */
import { type Api, defineApi } from '../api.ts';
import { KafkaError } from '../errors.ts';
import { array, between, bool, int8, int16, int32, since, string, struct, type ValueOf } from '../wire/schema.ts';
import { describeBroker, scopeOf } from './broker-configs.ts';
import { CONFIG_SOURCES, type ConfigEntry } from './config-table.ts';
import { answerEach, kindOf, type Resource, type TopicParts } from './requests.ts';

/** An answer is a hundred times the size of its question. */
const RESOURCES_MAX = 10_000;

const synonym = struct({ name: string, value: string.orNull, source: int8 });

const config = struct({
  name: string,
  value: string.orNull,
  readOnly: bool,
  isDefault: between(0, 0, bool),
  configSource: since(1, int8),
  isSensitive: bool,
  synonyms: since(1, array(synonym)),
  configType: since(3, int8),
  documentation: since(3, string.orNull),
});

export const DESCRIBE_CONFIGS: Api<TopicParts> = defineApi({
  key: 32,
  name: 'DescribeConfigs',
  versions: [0, 4],
  flexibleFrom: 4,
  request: struct({
    resources: array(struct({ resourceType: int8, resourceName: string, configurationKeys: array(string).orNull })),
    includeSynonyms: since(1, bool),
    includeDocumentation: since(3, bool),
  }),
  response: struct({
    throttleTimeMs: int32,
    results: array(
      struct({
        errorCode: int16,
        errorMessage: string.orNull,
        resourceType: int8,
        resourceName: string,
        configs: array(config),
      }),
    ),
  }),
  async handle({ resources, includeSynonyms }, _, parts: TopicParts) {
    let count = 0;
    const results = await answerEach(
      parts.context,
      resources,
      async (resource) => {
        count += 1;
        if (count > RESOURCES_MAX)
          throw new KafkaError('POLICY_VIOLATION', `a request must describe at most ${RESOURCES_MAX} resources`);
        const wanted = new Set(resource.configurationKeys);
        const entries = (await entriesOf(resource, parts)).filter(({ name }) => wanted.size === 0 || wanted.has(name));
        const configs = entries.map((entry) => ({
          isDefault: entry.configSource === CONFIG_SOURCES.default,
          synonyms: includeSynonyms ? synonymsOf(entry) : undefined,
          ...entry,
        }));
        return { ...resource, configs };
      },
      (resource) => resource,
    );
    return { results };
  },
});

async function entriesOf(resource: Resource, parts: TopicParts): Promise<ConfigEntry[]> {
  if (kindOf(resource) === 'broker') return describeBroker(scopeOf(resource.resourceName), parts);
  return parts.topics.configTable.describe((await parts.topics.require(resource.resourceName)).configs);
}

function synonymsOf({ name, value, configSource, overridden }: ConfigEntry): ValueOf<typeof synonym>[] {
  const inForce = { name, value, source: configSource };
  return overridden === undefined ? [inForce] : [inForce, { name, value: overridden, source: CONFIG_SOURCES.default }];
}
