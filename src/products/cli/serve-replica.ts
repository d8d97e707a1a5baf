/** `millrace serve --replica`. */
import { openOrMake } from '../command/open-existing.ts';
import { asUsage, usageError } from '../command/usage.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { silence } from '../../errors/warnings.ts';
import type { OpenOptions, ReplicaOptions, Store } from '../../index.ts';
import { replicaSettings } from '../../internal.ts';
import { parseDuration } from './arguments.ts';
import { parseTarget, TARGET_HELP, targetOf } from './backup-target.ts';
import { note } from './output.ts';
import type { Subcommand } from './subcommand.ts';

export interface ReplicaFlags {
  readonly replica?: string;
  readonly replicaInterval?: number;
  readonly replicaRetain?: number;
  readonly replicaWait?: number;
  readonly replicaClaimTimeout?: number;
  readonly readOnly?: true;
}

export function withReplicaFlags(command: Subcommand): Subcommand {
  return command
    .option(
      '--replica <target>',
      `back up continuously, and restore the store if it is missing: ${TARGET_HELP}`,
      parseTarget,
    )
    .option('--replica-interval <duration>', 'time between two points of the replica (default: 10s)', parseDuration)
    .option('--replica-retain <duration>', 'how far back a restore can reach (default: 24h)', parseDuration)
    .option('--replica-wait <duration>', 'how long to wait for another writer to stop (default: 1m)', parseDuration)
    .option(
      '--replica-claim-timeout <duration>',
      'how long the first change waits for a silent target, or "infinity" (default: 5s, or until an attempt fails)',
      (text) => (text.toLowerCase() === 'infinity' ? Infinity : parseDuration(text)),
    );
}

export async function replicaOptionsOf(
  dir: string | undefined,
  flags: ReplicaFlags,
  signal: AbortSignal,
): Promise<ReplicaOptions | undefined> {
  const { replica, replicaInterval: interval, replicaRetain: retain, replicaWait: wait } = flags;
  const times = {
    ...(interval !== undefined && { interval }),
    ...(retain !== undefined && { retain: `${retain}ms` }),
    ...(wait !== undefined && { wait }),
    ...(flags.replicaClaimTimeout !== undefined && { claimTimeout: flags.replicaClaimTimeout }),
  };
  if (replica === undefined) {
    if (Object.keys(times).length > 0)
      throw usageError(
        '--replica-claim-timeout, --replica-interval, --replica-retain and --replica-wait require --replica',
      );
    return undefined;
  }
  if (dir === undefined || flags.readOnly === true)
    throw usageError('--replica must not be used with --coordinator or --read-only');
  const target = await targetOf(replica);
  return asUsage(async () => replicaSettings({ target, ...times, signal }));
}

/** Why the replica has stopped a store: `'outdated'`, `'replaced'` or `'unclaimed'`. */
export function replicaStop(error: unknown): unknown {
  return isMillraceError(error) ? error.details['replica'] : undefined;
}

/** As `openOrMake`, where a missing store may come back from its replica, with a WAL or without. */
export async function openReplicated(
  options: OpenOptions & { readonly dir: string },
  made: () => void,
  json: boolean,
): Promise<Store> {
  for (const kind of ['BEHIND', 'CAUGHT_UP', 'EMPTY', 'MOUNT', 'RETAINS', 'UNCLAIMED', 'WAITING'] as const)
    silence(`MILLRACE_REPLICA_${kind}`, (message) => note(message, json));
  const report = (store: Store): void => {
    const restored = store.stats().replica?.restored;
    if (restored === undefined) made();
    else note(`there was no store in ${options.dir}: restored point ${restored} of the replica`, json);
  };
  return openOrMake(options, report).catch((error: unknown) => {
    if (!isMillraceError(error) || error.details['replicaHasWal'] !== false) throw error;
    return openOrMake({ ...options, wal: false }, report);
  });
}
