/** What the option `replica` adds to opening. */
import { resolve } from 'node:path';
import { required } from '../../base/assert.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { JobContext } from '../config/job-context.ts';
import type { Settings } from '../config/options.ts';
import type { ReplicaSettings } from '../config/replica-options.ts';
import { openFailure } from '../directory/birth.ts';
import { hasIdentity } from '../directory/identity.ts';
import type { Collector } from '../maintenance/collector.ts';
import { Replica } from '../replica/replica.ts';
import { revive } from '../replica/revive.ts';
import { checkTarget } from '../replica/target.ts';
import { Tenure } from '../replica/tenure.ts';
import type { WalStoreWriter } from '../writer/store-writer.ts';
import type { StoreDirectory } from './open-directory.ts';
import type { OpenedManifest } from './open-manifest.ts';

export interface PreparedReplica {
  /** `restoreIfMissing` found no store, and has asked the target. */
  readonly wasMissing: boolean;
  /** The number of the point that it restored. */
  readonly restored: number | undefined;
  make(
    jobs: JobContext,
    local: StoreDirectory & OpenedManifest,
    wal: WalStoreWriter | undefined,
    collector: Collector,
  ): Replica;
}

/** Before the directory is opened, which would create a store in it. */
export async function prepareReplica(
  { fileSystem, random }: StoreEnvironment,
  dir: string,
  settings: Settings,
  replica: ReplicaSettings,
): Promise<PreparedReplica> {
  checkTarget(replica.target, dir, settings.objects);
  const tenure = new Tenure(random);
  const make: PreparedReplica['make'] = (jobs, { paths, ledger }, wal, collector) => {
    const source = { ...jobs, paths, wal, collector, ledger: required(ledger, 'a store with a replica is writable') };
    return new Replica(replica, source, tenure, jobs.background);
  };
  try {
    const wasMissing = replica.restoreIfMissing && !hasIdentity(fileSystem, resolve(dir));
    return { make, wasMissing, restored: wasMissing ? await revive(dir, settings, replica.target, tenure) : undefined };
  } catch (error) {
    throw openFailure(resolve(dir), error);
  }
}
