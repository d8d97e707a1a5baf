import { type Api, type BrokerContext, defineApi, type Endpoint, NODE_ID } from '../api.ts';
import { CODES, type Failure } from '../errors.ts';
import { noteTransactions } from '../notices.ts';
import { array, between, int16, int32, int8, since, string, struct } from '../wire/schema.ts';

const GROUP = 0;
const TRANSACTION = 1;
const NO_NODE = { nodeId: -1, host: '', port: -1 };

const REQUEST = struct({
  key: between(0, 3, string),
  keyType: since(1, int8),
  coordinatorKeys: since(4, array(string)),
});

const COORDINATOR = struct({
  key: string,
  nodeId: int32,
  host: string,
  port: int32,
  errorCode: int16,
  errorMessage: string.orNull,
});

const RESPONSE = struct({
  throttleTimeMs: since(1, int32),
  errorCode: between(0, 3, int16),
  errorMessage: between(1, 3, string.orNull),
  nodeId: between(0, 3, int32),
  host: between(0, 3, string),
  port: between(0, 3, int32),
  coordinators: since(4, array(COORDINATOR)),
});

export const FIND_COORDINATOR: Api<{ readonly context: BrokerContext }> = defineApi({
  key: 10,
  name: 'FindCoordinator',
  versions: [0, 6],
  flexibleFrom: 3,
  request: REQUEST,
  response: RESPONSE,
  handle: ({ keyType, coordinatorKeys }, { peer, clientId }, { context }) => {
    if (keyType === TRANSACTION) noteTransactions(context.settings, clientId);
    const found = coordinatorOf(keyType, peer.advertised);
    return { ...found, coordinators: coordinatorKeys.map((key) => ({ key, ...found })) };
  },
});

function coordinatorOf(keyType: number, advertised: Endpoint): typeof NO_NODE & Partial<Failure> {
  if (keyType === GROUP) return { nodeId: NODE_ID, ...advertised };
  if (keyType !== TRANSACTION) {
    return {
      ...NO_NODE,
      errorCode: CODES.INVALID_REQUEST,
      errorMessage: `millrace has no coordinator for key type ${keyType}`,
    };
  }
  // Clients take this code as final. They retry the more fitting ones until they time out.
  const errorCode = CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
  return { ...NO_NODE, errorCode, errorMessage: 'millrace does not support transactions: remove transactional.id' };
}
