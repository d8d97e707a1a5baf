/** Polls the settings of all streams. The server hashes them in blocks, and sends only the blocks that have changed. */
import { CONFIG_BLOCK_STREAMS, type ConfigBlock, type ConfigTable } from '../complete/config-table.ts';
import type { Database } from './database.ts';
import { settingsOf, type StoredConfig } from './stored-config.ts';

const SETTINGS = `config - 'metadata' - 'lastRecordAt' - 'deleteAfter'`;
const HASH = `sum(hashtextextended(stream_id || (${SETTINGS})::text, 0))`;

export async function readConfigs(database: Database, before: ConfigTable): Promise<ConfigTable> {
  const text = `SELECT stream_id - stream_id % ${CONFIG_BLOCK_STREAMS} AS first_id, ${HASH}::text AS hash
    FROM ${database.tables.streams} GROUP BY 1`;
  const rows = await database.read((session) => session.rows<{ first_id: number; hash: string }>(text));
  const table = new Map<number, ConfigBlock>();
  for (const { first_id: firstId, hash } of rows) {
    const known = before.get(firstId);
    table.set(firstId, known?.hash === hash ? known : await readBlock(database, firstId));
  }
  return table;
}

/** With a hash of its own, since the block may have changed again. */
async function readBlock(database: Database, firstId: number): Promise<ConfigBlock> {
  const text = `SELECT ${SETTINGS} AS settings, json_agg(stream_id) AS ids, (sum(${HASH}) OVER ())::text AS hash
    FROM ${database.tables.streams} WHERE stream_id >= $1 AND stream_id < $2 GROUP BY 1`;
  const rows = await database.read((session) =>
    session.rows<{ settings: StoredConfig; ids: number[]; hash: string }>(text, [
      firstId,
      firstId + CONFIG_BLOCK_STREAMS,
    ]),
  );
  const places = new Int16Array(CONFIG_BLOCK_STREAMS).fill(-1);
  for (const [index, { ids }] of rows.entries()) for (const streamId of ids) places[streamId - firstId] = index;
  return { hash: rows[0]?.hash ?? '', configs: rows.map(({ settings }) => settingsOf(settings)), places };
}
