/** Replaces the remedies that error messages give to programs with their command-line equivalents. */
import { ADVICE } from '../../errors/advice.ts';

type Topic = keyof typeof ADVICE;

const SHELL_ADVICE: Readonly<Record<Topic, string>> = {
  locked: 'this command needs exclusive access, so stop that process first, or wait for it with --lock-timeout',
  notOwner: 'if no other copy of the store is still needed, run "millrace take-over" on it once, with --objects',
  copyOutdated: 'check --objects, copy the store again, or add --salvage to take over without them',
  objectsElsewhere:
    'set --objects to their location, restore a backup, or run ' +
    '"millrace recover <dir> --salvage" (for a shared store, "millrace take-over --salvage") to continue without them',
  objectMissing: 'set --objects to the location it was written to',
  walCorrupt: 'run "millrace recover <dir> --salvage" to skip the lost records',
  segmentCorrupt: 'run "millrace verify" on the store to list the affected records',
  storeMissing: 'check the path, or create one with "millrace ingest"',
  streamMissing: '"millrace ls" lists the streams',
  consumerMissing: '"millrace offsets" lists its consumers',
  recordTooLarge: '',
  batchTooLarge: 'nothing was stored; split the input over several commands',
  offsetRemoved: 'set --from to that offset, or to first',
  conditionalWrites: 'add the parameter conditionalWrites=false to the s3:// URL',
  credentials: 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE',
  schemaMissing: 'check the parameter schema of --coordinator',
  schemaOld: 'run a command that writes, such as "millrace compact"',
  connections: 'raise max_connections, or try again later',
};

/** Commands that take the lock of a directory, and need none with a URL. */
const WRITERS_BY_URL: ReadonlySet<unknown> = new Set(['ingest', 'batch', 'offsets', 'feeds', 'configure', 'trim']);
const LOCKED_BY_URL =
  'stop that process, wait for it with --lock-timeout, or pass the URL of its server instead of the directory; ' +
  "an application starts one with serve from 'millrace/server'";

/** `message` with the advice that a shell can follow. `command` is the one that failed. */
export function forShell(message: string, command?: string): string {
  const advice = WRITERS_BY_URL.has(command) ? { ...SHELL_ADVICE, locked: LOCKED_BY_URL } : SHELL_ADVICE;
  const topics = Object.keys(ADVICE) as Topic[];
  return topics.reduce((text, topic) => text.replaceAll(ADVICE[topic], advice[topic]), message);
}
