/** Produce requests for the topic `t`. */
import type { Fields, RawClient } from '../../support/kafka.ts';

export function produceRequest(batches: readonly (Buffer | null)[], fields: object = {}): Fields {
  const partitionData = batches.map((records) => ({ index: 0, records }));
  return { transactionalId: null, acks: -1, timeoutMs: 600_000, topicData: [{ name: 't', partitionData }], ...fields };
}

/** The partition's response. */
export async function produce(client: RawClient, batch: Buffer | null, version = 9, fields = {}): Promise<Fields> {
  return (await client.call('Produce', version, produceRequest([batch], fields))).responses[0].partitionResponses[0];
}
