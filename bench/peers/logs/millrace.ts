/** The logs in millrace, with a stream for each tenant and the options of `examples/logs`. */
import { pathToFileURL } from 'node:url';
import type * as Millrace from '../../../src/index.ts';
import { entryIn } from '../../paths.ts';
import type { Layout, LogEngine, Query } from './engine.ts';

const PREFIX = 'logs.';
const ROUTING = {
  prefix: PREFIX,
  streamField: 'tenant',
  timestampField: 'time',
  timestampUnit: 'ms',
  ifNew: { retention: { maxAge: '30d' }, deletionDeadline: '1d' },
} as const;

export async function openMillrace(checkout: string, dir: string, { field }: Layout): Promise<LogEngine> {
  const { open } = (await import(pathToFileURL(entryIn(checkout)).href)) as typeof Millrace;
  const store = await open(dir);
  const own = field === undefined ? undefined : await store.stream(`${PREFIX}own`);

  async function recordsOf(query: Query): Promise<AsyncIterable<Pick<Millrace.StreamRecord, 'value'>>> {
    switch (query.kind) {
      case 'lookup': {
        const { value, isNumber } = query;
        const where = { [field ?? 'reqId']: isNumber ? [value, BigInt(value)] : value };
        return store.search({ prefix: PREFIX, where, reverse: true });
      }
      case 'user':
        return (await store.findStream(PREFIX + query.tenant))!.read({ where: { userId: query.userId } });
      case 'errors': {
        const { since, limit } = query;
        return store.search({ prefix: PREFIX, where: { level: { gte: 50 } }, since, limit, reverse: true });
      }
      case 'word':
        return (await store.findStream(PREFIX + query.tenant))!.read({ since: query.since, contains: query.word });
    }
  }

  return {
    ingest: (body) => own?.appendLines(body) ?? store.appendLines(body, ROUTING),
    flush: () => store.flush(),
    pack: () => store.compact({ force: true }),
    find: async (query) => Array.fromAsync(await recordsOf(query), ({ value }) => String(value)),
    [Symbol.asyncDispose]: () => store.close(),
  };
}
