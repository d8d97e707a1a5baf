/** Fails the device under one store after the other, at any moment of any work. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { Random } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { checkStore } from './campaign-round.ts';
import { Expectation } from './expectation.ts';
import { FailingDisk } from './failing-disk.ts';
import type { FileSystemName } from './image-mounts.ts';
import { survive } from './survival.ts';
import { WORKLOADS, workloadNamed } from './workloads.ts';

const STOPPED = /^ERR_MILLRACE_(WRITE_FAILED|DISK_FULL)$/;
/** XFS shuts itself down with its journal, and whoever only wanted to read is told so. */
const STOPPED_OR_SHUT = /^ERR_MILLRACE_(WRITE_FAILED|DISK_FULL|READ_FAILED)$/;
/** Far more than it takes until the failing disk is noticed, which ends the work. */
const PATIENCE = 120_000;
const APPENDS_MAX = 1_000;

export interface DeviceFailure {
  readonly fileSystem: FileSystemName;
  readonly workload: string;
  readonly seed: number;
  /** The device fails after this many acknowledged appends. */
  readonly appends: number;
}

export interface DeviceFigures {
  readonly records: number;
  readonly compressedBlocks: number;
}

/** Without an end: of one workload, or of any. */
export function* anyFailure(
  fileSystem: FileSystemName,
  random: Random,
  only?: string,
): Generator<DeviceFailure, never> {
  // Without a log, appends wait for an object store that does not answer, and the disk is none to them.
  const names = Object.keys(WORKLOADS).filter((name) => workloadNamed(name).diskless !== true);
  for (;;) {
    const any = names[random.below(names.length)] as string;
    yield {
      fileSystem,
      workload: only ?? any,
      seed: random.uint32(),
      appends: 1 + random.below(1 + random.below(APPENDS_MAX)),
    };
  }
}

/** Throws unless the store stops, reads on, and has all that was acknowledged once the disk is repaired. */
export async function failDevice({ fileSystem, workload, seed, appends }: DeviceFailure): Promise<DeviceFigures> {
  await loadChecksum();
  const directory = temporaryDirectory();
  const disk = new FailingDisk(directory.path, fileSystem);
  let failing: Promise<void> | undefined;
  try {
    const dir = join(disk.path, 'store');
    const expectation = new Expectation(workloadNamed(workload));
    const survival = await survive({
      trial: {
        dir,
        workload,
        seed,
        wal: { slots: 3, slotBytes: 64 * 1024, flushInterval: 20 },
        milliseconds: PATIENCE,
      },
      scratch: directory.path,
      expectation,
      shutsDown: fileSystem === 'xfs',
      acknowledged: (count) => {
        if (count === appends) failing = disk.fail();
      },
    });
    await failing;
    const isExpected = fileSystem === 'xfs' ? STOPPED_OR_SHUT : STOPPED;
    for (const code of [survival.append, ...survival.errors]) assert.match(code, isExpected);
    assert.ok(expectation.records > 0);
    disk.repair();
    await checkStore(workload, dir, expectation);
    return { records: expectation.records, compressedBlocks: survival.compressedBlocks };
  } finally {
    await failing?.catch(() => undefined);
    disk.remove();
    directory.remove();
  }
}
