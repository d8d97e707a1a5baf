/** What a replica adds to opening. */
import { resolve } from 'node:path';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { ChangeGate } from '../../base/change-gate.ts';
import type { Closer } from '../closing.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { JobContext } from '../config/job-context.ts';
import type { Settings } from '../config/options.ts';
import { openFailure } from '../directory/creation.ts';
import type { WritingParts } from '../parts.ts';
import { bystanderOf } from '../../backup/replica/bystander.ts';
import { LEAVE_PATIENCE } from '../../backup/replica/departure.ts';
import { Replica } from '../../backup/replica/replica.ts';
import { originOf, revive } from '../../backup/replica/revive.ts';
import type { ReplicaSource } from '../../backup/replica/source.ts';
import { checkTarget, Target } from '../../backup/replica/target.ts';
import { Tenure } from '../../backup/replica/tenure.ts';
import type { OpenedObjects } from './open-objects.ts';
import type { LocalStore } from './open-writer.ts';

type WorkingParts = Pick<WritingParts, 'writer' | 'wal' | 'collector'>;

export interface PreparedReplica {
  /** The directory was restored from the replica, and has not taken it over yet. */
  readonly isHeir: boolean;
  attach(
    jobs: JobContext,
    local: LocalStore,
    location: OpenedObjects,
    parts: WorkingParts,
  ): Promise<Pick<WritingParts, 'replica' | 'bystander' | 'gate'>>;
}

/** Before the directory is opened, which would create a store in it. `opened` is for an opening that fails. */
export async function prepareReplica(
  environment: StoreEnvironment,
  dir: string,
  settings: Settings,
  opened: Closer[],
): Promise<PreparedReplica> {
  const [{ replica }, root] = [settings, resolve(dir)];
  if (replica === undefined) return withoutOption(opened);
  checkTarget(replica.target, dir, settings.objects);
  const target = new Target(environment, replica, root, settings.objects?.descriptor);
  const tenure = new Tenure(environment, replica);
  for (const end of [(): Promise<void> => target.close(), (): Promise<void> => tenure.leave(target)])
    opened.push(() => finishesWithin(end(), LEAVE_PATIENCE, environment.timers, { keepAlive: true }));
  try {
    const revived = await revive({ environment, settings, replica, root, target, tenure });
    const isHeir = originOf(environment, root) === 'restored';
    const attach: PreparedReplica['attach'] = async (jobs, local, { guard, objects }, parts) => {
      const source = sourceOf(jobs, local, parts, isHeir && guard !== undefined ? { guard, objects } : undefined);
      const given = { settings: replica, source, target, tenure, background: jobs.background, revived };
      return { replica: await Replica.attach(given), gate: source.gate };
    };
    return { isHeir, attach };
  } catch (error) {
    throw openFailure(root, error);
  }
}

function withoutOption(opened: Closer[]): PreparedReplica {
  const attach: PreparedReplica['attach'] = async (jobs, local, _location, parts) => {
    const bystander = await bystanderOf(sourceOf(jobs, local, parts));
    opened.push(async () => bystander?.gate.open());
    return { bystander, gate: bystander?.gate };
  };
  return { isHeir: false, attach };
}

function sourceOf(
  jobs: JobContext,
  { paths, ledger }: LocalStore,
  { wal, collector, writer }: WorkingParts,
  inheritance?: ReplicaSource['inheritance'],
): ReplicaSource {
  return { ...jobs, paths, wal, collector, writer, ledger, gate: new ChangeGate(), inheritance };
}
