/** Lists, describes and deletes groups. A group exists while the coordinator remembers it, or while it has commits. */
import { type Api, type BrokerContext, defineApi } from '../api.ts';
import type { Commits } from '../commits/commits.ts';
import { CODES, failureOf } from '../errors.ts';
import { answerAll } from '../lists.ts';
import { array, bool, bytes, int16, int32, since, string, struct } from '../wire/schema.ts';
import type { GroupCoordinator } from './coordinator.ts';
import type { GroupOverview } from './messages.ts';

export interface GroupParts {
  readonly context: BrokerContext;
  readonly groups: GroupCoordinator;
  readonly commits: Commits;
}

const GROUP_TYPE = 'classic';
/** The bits of READ, DELETE and DESCRIBE. Every client may do everything. */
const ALL_OPERATIONS: number = (1 << 3) | (1 << 6) | (1 << 8);
const OPERATIONS_OMITTED: number = -(2 ** 31);

const LISTED_GROUP = struct({
  groupId: string,
  protocolType: string,
  groupState: since(4, string),
  groupType: since(5, string),
});

export const LIST_GROUPS: Api<GroupParts> = defineApi({
  key: 16,
  name: 'ListGroups',
  versions: [0, 5],
  flexibleFrom: 3,
  request: struct({ statesFilter: since(4, array(string)), typesFilter: since(5, array(string)) }),
  response: struct({ throttleTimeMs: since(1, int32), errorCode: int16, groups: array(LISTED_GROUP) }),
  handle: ({ statesFilter, typesFilter }, _call, parts) => {
    const errorCode = availability(parts);
    if (errorCode !== CODES.NONE || !filterOf(typesFilter)(GROUP_TYPE)) return { errorCode };
    const states = new Map<string, GroupOverview['groupState']>();
    for (const groupId of parts.commits.groups()) states.set(groupId, 'Empty');
    for (const { groupId, groupState } of parts.groups.list()) states.set(groupId, groupState);
    const wanted = filterOf(statesFilter);
    const groups = [...states]
      .filter(([, groupState]) => wanted(groupState))
      .map(([groupId, groupState]) => ({
        groupId,
        groupState,
        protocolType: protocolTypeOf(groupId, parts),
        groupType: GROUP_TYPE,
      }));
    return { groups };
  },
});

const DESCRIBED_MEMBER = struct({
  memberId: string,
  groupInstanceId: since(4, string.orNull),
  clientId: string,
  clientHost: string,
  memberMetadata: bytes,
  memberAssignment: bytes,
});

const DESCRIBED_GROUP = struct({
  errorCode: int16,
  groupId: string,
  groupState: string,
  protocolType: string,
  protocolData: string,
  members: array(DESCRIBED_MEMBER),
  authorizedOperations: since(3, int32),
});

export const DESCRIBE_GROUPS: Api<GroupParts> = defineApi({
  key: 15,
  name: 'DescribeGroups',
  versions: [0, 5],
  flexibleFrom: 5,
  request: struct({ groups: array(string), includeAuthorizedOperations: since(3, bool) }),
  response: struct({ throttleTimeMs: since(1, int32), groups: array(DESCRIBED_GROUP) }),
  handle: (request, _call, parts) => {
    const authorizedOperations = request.includeAuthorizedOperations ? ALL_OPERATIONS : OPERATIONS_OMITTED;
    const errorCode = availability(parts);
    // Each group once, or a small request could ask for a response of any size.
    const groups = [...new Set(request.groups)].map((groupId) => {
      if (errorCode !== CODES.NONE) return { groupId, errorCode, authorizedOperations: OPERATIONS_OMITTED };
      const protocolType = protocolTypeOf(groupId, parts);
      const groupState = protocolType === undefined ? 'Dead' : 'Empty';
      return { groupId, groupState, ...parts.groups.describe(groupId), protocolType, authorizedOperations };
    });
    return { groups };
  },
});

export const DELETE_GROUPS: Api<GroupParts> = defineApi({
  key: 42,
  name: 'DeleteGroups',
  versions: [0, 2],
  flexibleFrom: 2,
  request: struct({ groupsNames: array(string) }),
  response: struct({ throttleTimeMs: int32, results: array(struct({ groupId: string, errorCode: int16 })) }),
  handle: async ({ groupsNames }, _call, parts) => {
    const errorCode = availability(parts);
    const results = await answerAll([...new Set(groupsNames)], async (groupId) => ({
      groupId,
      errorCode: errorCode === CODES.NONE ? await deleteGroup(groupId, parts) : errorCode,
    }));
    return { results };
  },
});

/** While the commits cannot be read, it is unknown which groups exist. */
function availability({ context, commits }: GroupParts): number {
  try {
    commits.check();
    return CODES.NONE;
  } catch (error) {
    return failureOf(error, context).errorCode;
  }
}

/** Ignores case. An empty filter lets everything pass. */
function filterOf(names: readonly string[]): (name: string) => boolean {
  const wanted = new Set(names.map((name) => name.toLowerCase()));
  return (name) => wanted.size === 0 || wanted.has(name.toLowerCase());
}

function protocolTypeOf(groupId: string, { groups, commits }: GroupParts): string | undefined {
  return groups.protocolType(groupId) ?? commits.protocolType(groupId);
}

async function deleteGroup(groupId: string, { context, groups, commits }: GroupParts): Promise<number> {
  if (groups.hasMembers(groupId)) return CODES.NON_EMPTY_GROUP;
  if (!groups.forget(groupId) && commits.protocolType(groupId) === undefined) return CODES.GROUP_ID_NOT_FOUND;
  try {
    await commits.deleteGroup(groupId);
    return CODES.NONE;
  } catch (error) {
    return failureOf(error, context).errorCode;
  }
}
