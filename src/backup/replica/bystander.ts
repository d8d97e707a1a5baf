/**
 * A writer without the option `replica`, in a directory of which a replica has everything. Until its first edit it
 * moves `SENT` past its upkeep, as a standby does, so that the directory can still catch up after a rollback.
 */
import type { ChangeGate } from '../../base/change-gate.ts';
import { LOOK_INTERVAL, Progress } from './progress.ts';
import type { ReplicaSource } from './source.ts';

export interface Bystander {
  /** It opens as soon as it is asked. */
  readonly gate: ChangeGate;
  /** After the manifest has closed. */
  close(): Promise<void>;
}

/** After recovery, and before anything else changes the store. */
export async function bystanderOf(source: ReplicaSource): Promise<Bystander | undefined> {
  const [{ gate, ledger, wal }, { timers }, progress] = [source, source.environment, new Progress(source)];
  // A marker that cannot be read says as much as a stale one.
  await Promise.allSettled([progress.resume(false)]);
  if (progress.hasUnsentEdits) return undefined;
  const look = (): void => void progress.record();
  const cancels = [timers.every(LOOK_INTERVAL, look), timers.beforeExit?.(look, true)];
  const stop = (): void => cancels.splice(0).forEach((cancel) => cancel?.());
  gate.onAsked = () => void Promise.resolve().then(() => gate.open());
  gate.whenOpened(stop);
  gate.whenOpened(() => (ledger.editGate = undefined));
  ledger.editGate = gate;
  wal?.holdBehind(gate);
  const close = async (): Promise<void> => {
    stop();
    if (!gate.hasOpened) await progress.record();
  };
  return { gate, close };
}
