/** The parts of a broker and the table of its APIs. On a shared store, each term of the lease has its own parts. */
import type { Api, BrokerContext } from './api.ts';

export interface Broker {
  readonly context: BrokerContext;
  /** Called when no request runs any more, or the grace period has passed. The store may be closed already. */
  close(): Promise<void>;
}

export const BROKER_APIS: readonly Api<Broker>[] = [];

export async function openBroker(context: BrokerContext): Promise<Broker> {
  return { context, close: async () => undefined };
}
