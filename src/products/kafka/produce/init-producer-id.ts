/** InitProducerId. Ids are random, so none has to be stored or agreed on between listeners. */
import { type Api, type BrokerContext, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { noteTransactions } from '../notices.ts';
import { int16, int32, int64, since, string, struct } from '../wire/schema.ts';

const request = struct({
  transactionalId: string.orNull,
  transactionTimeoutMs: int32,
  producerId: since(3, int64, -1),
  producerEpoch: since(3, int16, -1),
});

const response = struct({ throttleTimeMs: int32, errorCode: int16, producerId: int64, producerEpoch: int16 });

const NO_PRODUCER = { producerId: -1, producerEpoch: -1 };

export const INIT_PRODUCER_ID: Api<{ readonly context: BrokerContext }> = defineApi({
  key: 22,
  name: 'InitProducerId',
  versions: [0, 5],
  flexibleFrom: 2,
  request,
  response,
  handle({ transactionalId, producerId, producerEpoch }, { clientId }, { context: { random, settings } }) {
    if (transactionalId === '' || (producerId === -1) !== (producerEpoch === -1)) {
      return { errorCode: CODES.INVALID_REQUEST, ...NO_PRODUCER };
    }
    if (transactionalId !== null) {
      noteTransactions(settings, clientId);
      return { errorCode: CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, ...NO_PRODUCER };
    }
    // 53 bits, which a client in JavaScript can keep in a number.
    return { producerId: random.below(2 ** 21) * 2 ** 32 + random.uint32(), producerEpoch: 0 };
  },
});
