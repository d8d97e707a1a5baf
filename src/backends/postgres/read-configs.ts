/** Polls the settings of all streams. Where no notes tell which blocks have changed, the server hashes them all. */
import type { StreamConfig } from '../../record/stream-config.ts';
import { CONFIG_BLOCK_STREAMS, type ConfigBlock, type ConfigTable } from './config-table.ts';
import { firstIdOf } from './change-notes.ts';
import type { Poll } from './polls.ts';
import { settingsOf, type StoredConfig } from './stored-config.ts';

const SETTINGS = `config - 'metadata' - 'lastRecordAt' - 'deleteAfter'`;
const HASH = `sum(hashtextextended(stream_id || (${SETTINGS})::text, 0))`;

export function readConfigs(poll: Poll): Promise<ConfigTable> {
  const text = `SELECT stream_id - stream_id % ${CONFIG_BLOCK_STREAMS} AS "firstId", ${HASH}::text AS hash
    FROM ${poll.tables.streams} GROUP BY 1`;
  return poll.update<ConfigTable>('configs', ['created', 'settings'], async (before = new Map(), changed) => {
    if (changed?.size === 0) return before;
    const table = new Map(changed && before);
    const stale = new Set([...(changed ?? [])].map((block) => firstIdOf(block, CONFIG_BLOCK_STREAMS)));
    for (const { firstId, hash } of changed ? [] : await poll.session.rows<{ firstId: number; hash: string }>(text)) {
      const block = before.get(firstId);
      if (block?.hash === hash) table.set(firstId, block);
      else stale.add(firstId);
    }
    for (const firstId of stale) {
      const block = await readBlock(poll, firstId);
      if (block.configs.length > 0) table.set(firstId, block);
      else table.delete(firstId);
    }
    return table;
  });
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
