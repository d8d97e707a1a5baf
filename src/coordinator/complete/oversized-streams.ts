/** `oversizedStreams` for a coordinator without it: asks about each stream that has `retention.maxBytes`. */
import { Slicer } from '../../base/slices.ts';
import { type Coordinator, ONE_RUN, type OversizedStream } from '../coordinator.ts';
import { CUT_ABOVE, isOversized } from '../oversized.ts';
import { selectStreams } from '../select-streams.ts';
import { unlessGone } from '../unless-gone.ts';

export async function findOversized(coordinator: Coordinator): Promise<OversizedStream[]> {
  const found: OversizedStream[] = [];
  const slicer = new Slicer();
  for (const { streamId, config } of await selectStreams(coordinator, { configured: true })) {
    const { maxBytes } = config.retention;
    if (maxBytes === undefined) continue;
    const stream = await unlessGone(
      oversized(coordinator, streamId, maxBytes, config.cleanup === 'compact'),
      undefined,
    );
    if (stream !== undefined) found.push(stream);
    await slicer.spend(4);
  }
  return found;
}

async function oversized(
  coordinator: Coordinator,
  streamId: number,
  maxBytes: number,
  isTable: boolean,
): Promise<OversizedStream | undefined> {
  const { userBytes, firstOffset } = await coordinator.streamTotals(streamId);
  if (userBytes <= CUT_ABOVE * maxBytes) return undefined;
  const [oldest] = (await coordinator.findRuns(streamId, firstOffset, ONE_RUN)).runs;
  // Retention removes a leading run without records by itself.
  if (oldest === undefined || oldest.records === 0) return undefined;
  const { objectKey } = oldest;
  const found = { streamId, maxBytes, userBytes, firstOffset, objectKey };
  if (!isOversized(found, oldest)) return undefined;
  if (isTable) return found;
  const [object] = await coordinator.listObjects({ after: objectKey.slice(0, -1), limit: 1 });
  return object?.key === objectKey && object.generation > 0 ? found : undefined;
}
