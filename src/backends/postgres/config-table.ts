/** The settings of all streams at one moment, at two bytes per stream. Tables share the blocks that are equal. */
import { inSlices, type Sliced, Slicer } from '../../base/slices.ts';
import { CHANGED_STREAMS_MAX } from '../../coordinator/configs.ts';
import type { StreamRules } from '../../coordinator/coordinator.ts';
import { haveSameSettings, isPlain, STREAM_CONFIG_DEFAULT, type StreamConfig } from '../../record/stream-config.ts';

export const CONFIG_BLOCK_STREAMS = 2048;

/** Consecutive stream ids. Never changed. */
export interface ConfigBlock {
  /** Of its streams' ids and settings, as a decimal integer. */
  readonly hash: string;
  readonly configs: readonly StreamConfig[];
  /** For each id an index into `configs`, or -1 without a stream. */
  readonly places: Int16Array;
}

/** By first stream id. */
export type ConfigTable = ReadonlyMap<number, ConfigBlock>;

function configIn(table: ConfigTable, streamId: number): StreamConfig | undefined {
  const place = streamId % CONFIG_BLOCK_STREAMS;
  const block = table.get(streamId - place);
  return block?.configs[block.places[place] as number];
}

/** A stamp is the table itself. */
export async function rulesOf(table: ConfigTable, before: ConfigTable | undefined): Promise<StreamRules> {
  const slicer = new Slicer();
  let model: StreamConfig | undefined;
  let shortestDeadline = Infinity;
  let isShared = true;
  let arePlain = true;
  for (const { configs } of table.values()) {
    for (const config of configs) {
      shortestDeadline = Math.min(shortestDeadline, config.deletionDeadline ?? Infinity);
      isShared &&= haveSameSettings((model ??= config), config);
      arePlain &&= isPlain(config);
    }
    await slicer.spend(configs.length);
  }
  const sharedConfig = isShared ? (model ?? STREAM_CONFIG_DEFAULT) : undefined;
  const changed = before === undefined ? 'all' : await inSlices(changedBetween(before, table));
  const known = { get: (streamId: number) => configIn(table, streamId) };
  return { shortestDeadline, sharedConfig, arePlain, changed, known, stamp: table };
}

/** The streams of `before` that have other settings `now`, or were deleted and may have had. */
function* changedBetween(before: ConfigTable, now: ConfigTable): Sliced<Set<number> | 'all'> {
  const changed = new Set<number>();
  for (const [firstId, { hash }] of before) {
    if (hash === now.get(firstId)?.hash) continue;
    for (let streamId = firstId; streamId < firstId + CONFIG_BLOCK_STREAMS; streamId += 1) {
      const [old, config] = [configIn(before, streamId), configIn(now, streamId)];
      if (old !== undefined && (config === undefined || !haveSameSettings(old, config))) changed.add(streamId);
    }
    if (changed.size > CHANGED_STREAMS_MAX) return 'all';
    yield CONFIG_BLOCK_STREAMS / 4;
  }
  return changed;
}
