/** What opening makes of the tracking of streams that a truncation in the log shortens. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Announcer } from '../../src/base/channels.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { readFrameHeader } from '../../src/record/frame-reader.ts';
import { decodeTracking, TRACKING_ENTRY, type TrackingEntry } from '../../src/record/tracking-format.ts';
import { snapshotsOfTruncations } from '../../src/tracking/truncated-tracking.ts';
import { SegmentAccess } from '../../src/read/segment-access.ts';
import type { RecoveredFrame } from '../../src/wal/recovered-frames.ts';
import type { RecoveredLane } from '../../src/wal/recovery.ts';
import { FrameLog } from '../support/frame-log.ts';

const STREAM = 1;

function offset(reference: string, value: number): TrackingEntry {
  return { type: TRACKING_ENTRY.offset, reference, offset: value };
}

/** The log's slot generations as recovery finds them; segments hold nothing. */
function recovered(log: FrameLog, slotGenerations: readonly (readonly number[])[]): [SharedArrayBuffer, RecoveredLane] {
  const ring = new SharedArrayBuffer(log.bytes.length);
  new Uint8Array(ring).set(log.bytes);
  const frames = slotGenerations.flatMap((positions, slotSequence) =>
    positions.map((at): RecoveredFrame => ({ header: readFrameHeader(log.view, at), slotSequence, at })),
  );
  return [ring, { frames } as unknown as RecoveredLane];
}

function sources(findTrackingRuns: Coordinator['findTrackingRuns']): Parameters<typeof snapshotsOfTruncations>[0] {
  const findRuns = async (): Promise<object> => ({ firstOffset: 0, runs: [] });
  return {
    coordinator: { findTrackingRuns, findRuns } as unknown as Coordinator,
    segments: new SegmentAccess(new MemoryObjectStore(), new Uint8Array(16), 0),
    announcer: new Announcer(new Uint8Array(16)),
  };
}

test('a snapshot says what the log did up to the end of its slot generation, and nothing that comes later', async () => {
  const log = new FrameLog();
  log.append(['0', '1', '2']);
  log.track([offset('stays', 0), offset('beyond', 2)]);
  const before = log.seal();
  log.truncate(1);
  log.track([offset('same filling', 0)]);
  const truncating = log.seal();
  log.append(['1 again'], { reference: 'till', publishingId: 8 });
  log.track([offset('stays', 1)]);
  const snapshots = await snapshotsOfTruncations(
    sources(async () => []),
    ...recovered(log, [before, truncating, log.seal()]),
  );
  assert.deepEqual([...snapshots.keys()], [1]);
  const snapshot = snapshots.get(1)?.get(STREAM);
  assert.deepEqual(decodeTracking(snapshot?.entries ?? new Uint8Array(0)), [
    offset('stays', 0),
    offset('beyond', 0),
    offset('same filling', 0),
  ]);
  assert.deepEqual([snapshot?.nextOffset, snapshot?.epoch], [1, 1]);
});

test('tracking that is corrupt keeps nobody from opening, and an object store out of reach does', async () => {
  const log = new FrameLog();
  log.append(['0']);
  log.truncate(0);
  const found = recovered(log, [log.seal()]);
  const failing = (code: 'ERR_MILLRACE_SEGMENT_CORRUPT' | 'ERR_MILLRACE_UNAVAILABLE') => async (): Promise<never> => {
    throw new MillraceError(code, 'as planned');
  };
  assert.equal((await snapshotsOfTruncations(sources(failing('ERR_MILLRACE_SEGMENT_CORRUPT')), ...found)).size, 0);
  await assert.rejects(snapshotsOfTruncations(sources(failing('ERR_MILLRACE_UNAVAILABLE')), ...found), {
    code: 'ERR_MILLRACE_UNAVAILABLE',
  });
});
