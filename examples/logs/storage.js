/** What the service keeps: a stream for each tenant. The store finds the fields, so no line is parsed here. */

const PREFIX = 'logs.';
const ROUTING = {
  prefix: PREFIX,
  streamField: 'tenant',
  timestampField: 'time',
  timestampUnit: 'ms',
  // Lines that expire or are deleted leave the disk within a day.
  ifNew: { retention: { maxAge: '30d' }, deletionDeadline: '1d' },
};

export function logsIn(store) {
  return {
    /** Resolves once the lines are durable. If one has no `tenant` or `time`, it rejects and stores none. */
    ingest: (lines) => store.appendLines(lines, ROUTING),

    /** A logger cannot be told of a bad line, so such lines get a stream of their own. */
    destination: () => store.destination({ ...ROUTING, oddStream: `${PREFIX}odd` }),

    /** Takes the filters of a read, and returns the newest records first. */
    async search(tenant, filter) {
      const options = { ...filter, reverse: true };
      if (tenant === undefined) return store.search({ ...options, prefix: PREFIX });
      // As a prefix, the name of one tenant's stream would also select the tenants whose names are longer.
      return (await store.findStream(PREFIX + tenant))?.read(options) ?? [];
    },

    /** Returns the records that arrive from now on, or `undefined` if the tenant has no stream. */
    async tail(tenant, filter) {
      const stream = await store.findStream(PREFIX + tenant);
      return stream?.read({ ...filter, from: (await stream.info()).durableOffset, follow: true });
    },

    /** Resolves once no file of the store holds the tenant's lines. */
    async erase(tenant) {
      await store.deleteStream(PREFIX + tenant);
      await store.compact({ force: true });
    },
  };
}
