/** What recovering the WAL of a killed golden store takes. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { ManualClock } from '../../src/base/clock.ts';
import { openEmbeddedCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import { allocateRing } from '../../src/ring/geometry.ts';
import { readIdentity } from '../../src/store/directory/identity.ts';
import type { RecoveryInput, StreamPosition } from '../../src/wal/recovery.ts';
import { existingGeometry } from '../../src/wal/slot-files.ts';
import { goldenDisk, goldenFiles, ROOT } from './golden-files.ts';
import type { ReadOnlyFiles } from './read-only-files.ts';

export const WAL: string = `${ROOT}/wal`;

export interface KilledInput extends Omit<RecoveryInput, 'salvage'> {
  readonly fileSystem: ReadOnlyFiles;
}

export async function killedInput(version: number): Promise<KilledInput> {
  const fileSystem = goldenFiles('killed', version);
  const storeId = readIdentity(fileSystem, ROOT);
  const geometry = existingGeometry(fileSystem, WAL, 0);
  assert.ok(storeId !== undefined && geometry !== undefined);
  const manifest = { fileSystem: goldenDisk('killed', version), directory: join(ROOT, 'manifest'), storeId };
  const coordinator = await openEmbeddedCoordinator({ ...manifest, clock: new ManualClock(1) });
  const positions = new Map<number, StreamPosition>();
  for (const { streamId } of await coordinator.streams()) {
    positions.set(streamId, await coordinator.streamTotals(streamId));
  }
  const [flushed] = await coordinator.flushedSlots();
  await coordinator.close();
  assert.ok(flushed !== undefined);
  const stored = (streamId: number): StreamPosition | undefined => positions.get(streamId);
  return { fileSystem, directory: WAL, storeId, lane: 0, geometry, ring: allocateRing(geometry), flushed, stored };
}
