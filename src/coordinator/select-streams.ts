/** What a `StreamFilter` means, for any coordinator. */
import { STREAM_CONFIG_DEFAULT, type StreamConfig, type StreamDescription } from '../record/stream-config.ts';
import type { Coordinator, StreamFilter } from './coordinator.ts';

/** The streams that pass the filter. It is applied again here, because a user's coordinator may ignore it. */
export async function selectStreams(
  coordinator: Pick<Coordinator, 'streams'>,
  filter: StreamFilter,
): Promise<StreamDescription[]> {
  return applyFilter(await coordinator.streams(filter), filter);
}

/** Those of `streams` that pass, in the order that the filter asks for. */
export function applyFilter<Stream extends StreamDescription>(
  streams: Iterable<Stream>,
  filter: StreamFilter,
): Stream[] {
  const { prefix = '', after, limit = Infinity, streamIds, configured } = filter;
  const ids = streamIds === undefined ? undefined : new Set(streamIds);
  const found: Stream[] = [];
  for (const stream of streams) {
    if (!stream.name.startsWith(prefix) || (after !== undefined && stream.name <= after)) continue;
    if (ids?.has(stream.streamId) === false || (configured === true && !isConfigured(stream.config))) continue;
    found.push(stream);
  }
  if (!isByName(filter)) return found.sort((left, right) => left.streamId - right.streamId);
  return found.sort((left, right) => (left.name < right.name ? -1 : 1)).slice(0, Math.max(0, limit));
}

/** Whether the answer is in name order. */
export function isByName({ prefix, after, limit }: StreamFilter): boolean {
  return prefix !== undefined || after !== undefined || limit !== undefined;
}

/** Whether any setting differs from its default. */
export function isConfigured({ compression, cleanup, retention, deletionDeadline }: StreamConfig): boolean {
  if (compression !== STREAM_CONFIG_DEFAULT.compression || cleanup !== STREAM_CONFIG_DEFAULT.cleanup) return true;
  return retention.maxAge !== undefined || retention.maxBytes !== undefined || deletionDeadline !== undefined;
}
