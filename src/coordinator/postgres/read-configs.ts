/** Polls the settings of all streams. The server hashes them in blocks, and sends only the blocks that have changed. */
import type { StreamConfig } from '../../record/stream-config.ts';
import { CONFIG_BLOCK_STREAMS, type ConfigBlock, type ConfigTable } from '../complete/config-table.ts';
import type { Poll } from './polls.ts';
import { settingsOf, type StoredConfig } from './stored-config.ts';

const SETTINGS = `config - 'metadata' - 'lastRecordAt' - 'deleteAfter'`;
const HASH = `sum(hashtextextended(stream_id || (${SETTINGS})::text, 0))`;

interface Configs {
  readonly table: ConfigTable;
  /** The table may lack the streams from this id on. */
  readonly nextStreamId: number;
}

/** Where streams were only created, the older blocks are not hashed again. */
export async function readConfigs(poll: Poll): Promise<ConfigTable> {
  const { nextStreamId } = poll.moment;
  const text = `SELECT stream_id - stream_id % ${CONFIG_BLOCK_STREAMS} AS first_id, ${HASH}::text AS hash
    FROM ${poll.tables.streams} WHERE stream_id >= $1 GROUP BY 1`;
  const configs = await poll.update<Configs>('configs', 'settings', async (known, before) => {
    if (known !== undefined && known.nextStreamId >= nextStreamId) return known;
    const from = Math.floor((known?.nextStreamId ?? 0) / CONFIG_BLOCK_STREAMS) * CONFIG_BLOCK_STREAMS;
    const table = new Map(known?.table);
    for (const { first_id: firstId, hash } of await poll.session.rows<{ first_id: number; hash: string }>(text, [
      from,
    ])) {
      const block = before?.table.get(firstId);
      table.set(firstId, block?.hash === hash ? block : await readBlock(poll, firstId));
    }
    return { table, nextStreamId };
  });
  return configs.table;
}

/** Whether any stream has one of these options of `retention`. */
export async function usesRetention(poll: Poll, ...options: (keyof StreamConfig['retention'])[]): Promise<boolean> {
  const uses = ({ retention }: StreamConfig): boolean => options.some((option) => retention[option] !== undefined);
  return [...(await readConfigs(poll)).values()].some(({ configs }) => configs.some(uses));
}

/** With a hash of its own, since the block may have changed again. */
async function readBlock({ session, tables }: Poll, firstId: number): Promise<ConfigBlock> {
  const text = `SELECT ${SETTINGS} AS settings, json_agg(stream_id) AS ids, (sum(${HASH}) OVER ())::text AS hash
    FROM ${tables.streams} WHERE stream_id >= $1 AND stream_id < $2 GROUP BY 1`;
  const rows = await session.rows<{ settings: StoredConfig; ids: number[]; hash: string }>(text, [
    firstId,
    firstId + CONFIG_BLOCK_STREAMS,
  ]);
  const places = new Int16Array(CONFIG_BLOCK_STREAMS).fill(-1);
  for (const [index, { ids }] of rows.entries()) for (const streamId of ids) places[streamId - firstId] = index;
  return { hash: rows[0]?.hash ?? '', configs: rows.map(({ settings }) => settingsOf(settings)), places };
}
