import { SeededRandom } from '../../src/base/random.ts';
import { readRequest } from '../../src/products/kafka/network/messages.ts';
import { ProtocolViolation } from '../../src/products/kafka/wire/reader.ts';
import { randomRequests } from '../kafka/random-requests.ts';
import type { Target } from './target.ts';

export const kafkaRequestTarget: Target = {
  name: 'Kafka request',
  samples: [...randomRequests(new SeededRandom(1))].map((request) => new Uint8Array(request)),
  fieldsOf: (bytes) => Array.from({ length: bytes.length - 3 }, (_, at) => ({ at, bytes: at % 2 === 0 ? 1 : 4 })),
  repair: () => undefined,
  run: (bytes) => {
    try {
      readRequest(Buffer.from(bytes), true);
    } catch (error) {
      if (!(error instanceof ProtocolViolation)) throw error;
    }
  },
};
