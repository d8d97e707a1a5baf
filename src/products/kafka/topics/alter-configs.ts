/** AlterConfigs, which replaces all configs of a resource, and IncrementalAlterConfigs, which edits some. */
import { type Api, defineApi } from '../api.ts';
import { array, bool, int8, int16, int32, string, struct } from '../wire/schema.ts';
import { alterBroker, brokerDefinition, scopeOf } from './broker-configs.ts';
import { type ConfigDefinition, invalidConfig } from './config-table.ts';
import { answerDistinct, invalidRequest, kindOf, type Resource, type TopicParts } from './requests.ts';
import { type Configs, listOf, SETTINGS, settingsBehind } from './stream-settings.ts';

const OPERATIONS = ['set', 'delete', 'append', 'subtract'] as const;

interface Edit {
  readonly name: string;
  readonly configOperation?: number;
  readonly value: string | null;
}

interface Alteration extends Resource {
  readonly configs: readonly Edit[];
}

type Mode = 'replace' | 'edit';

const response = struct({
  throttleTimeMs: int32,
  responses: array(struct({ errorCode: int16, errorMessage: string.orNull, resourceType: int8, resourceName: string })),
});
const values = array(struct({ name: string, value: string.orNull }));
const operations = array(struct({ name: string, configOperation: int8, value: string.orNull }));

export const ALTER_CONFIGS: Api<TopicParts> = defineApi({
  key: 33,
  name: 'AlterConfigs',
  versions: [0, 2],
  flexibleFrom: 2,
  request: struct({
    resources: array(struct({ resourceType: int8, resourceName: string, configs: values })),
    validateOnly: bool,
  }),
  response,
  handle: ({ resources, validateOnly }, _, parts: TopicParts) => alterAll(resources, 'replace', validateOnly, parts),
});

export const INCREMENTAL_ALTER_CONFIGS: Api<TopicParts> = defineApi({
  key: 44,
  name: 'IncrementalAlterConfigs',
  versions: [0, 1],
  flexibleFrom: 1,
  request: struct({
    resources: array(struct({ resourceType: int8, resourceName: string, configs: operations })),
    validateOnly: bool,
  }),
  response,
  handle: ({ resources, validateOnly }, _, parts: TopicParts) => alterAll(resources, 'edit', validateOnly, parts),
});

async function alterAll(
  resources: readonly Alteration[],
  mode: Mode,
  validateOnly: boolean,
  parts: TopicParts,
): Promise<{ responses: Resource[] }> {
  const responses = await answerDistinct(
    parts.context,
    resources,
    ({ resourceType, resourceName }) => `the resource ${resourceName} of type ${resourceType}`,
    (resource) => alter(resource, mode, validateOnly, parts).then(() => resource),
    (resource) => resource,
  );
  return { responses };
}

async function alter(resource: Alteration, mode: Mode, validateOnly: boolean, parts: TopicParts): Promise<void> {
  const { resourceName, configs: edits } = resource;
  const names = edits.map(({ name }) => name);
  if (new Set(names).size < names.length) throw invalidRequest('a resource must name each config only once');
  const { topics } = parts;
  const isBroker = kindOf(resource) === 'broker';
  const definitionOf = isBroker ? brokerDefinition : (name: string) => topics.configTable.definition(name);
  const edit = (configs: Configs): Map<string, string> => edited(mode === 'edit' ? configs : {}, edits, definitionOf);
  if (isBroker) return alterBroker(scopeOf(resourceName), edit, validateOnly, parts);
  const checked = (configs: Configs): Configs => topics.configTable.checked(edit(configs));
  await topics.configure(resourceName, checked, mode === 'edit' ? settingsBehind(names) : SETTINGS, validateOnly);
}

function edited(
  before: Configs,
  edits: readonly Edit[],
  definitionOf: (name: string) => ConfigDefinition,
): Map<string, string> {
  const configs = new Map(Object.entries(before));
  for (const { name, configOperation = 0, value } of edits) {
    const operation = OPERATIONS[configOperation];
    if (operation === undefined) throw invalidRequest(`there is no config operation ${configOperation}`);
    if (operation === 'delete') configs.delete(name);
    else if (value === null) throw invalidRequest(`${name} must not be null`);
    else if (operation === 'set') configs.set(name, value);
    else {
      const { type, fallback } = definitionOf(name);
      if (type !== 'list') throw invalidConfig(`cannot ${operation}, because ${name} is not a list`);
      const items = new Set(listOf(configs.get(name) ?? fallback));
      for (const item of listOf(value)) items[operation === 'append' ? 'add' : 'delete'](item);
      configs.set(name, [...items].join(','));
    }
  }
  return configs;
}
