/** Copies many segments at once, through a runner, and tells how far it is. */
import { sideBySide } from '../../base/side-by-side.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { checksumText, type CopyJob, type CopyRunner } from './copy-job.ts';

/** What both backup and restore take. */
export interface CopyOptions {
  /** Ends the work between two segments, with `ERR_MILLRACE_ABORTED`. */
  readonly signal?: AbortSignal;
  /** Called after each segment with bytes done and bytes in all, of what is to be copied. */
  readonly progress?: (doneBytes: number, totalBytes: number) => void;
}

/** Copies at a time: one writes while another reads. */
const AT_ONCE = 4;

/**
 * Runs the jobs and returns the checksums of the copies by key. The first failure ends it, once the copies under way
 * have ended; `copied` is called for each that is complete.
 */
export async function copyAll(
  jobs: readonly CopyJob[],
  runner: Pick<CopyRunner, 'copy'>,
  { signal, progress }: CopyOptions,
  copied: (job: CopyJob) => void = () => undefined,
): Promise<Map<string, string>> {
  const total = jobs.reduce((sum, { bytes }) => sum + bytes, 0);
  const checksums = new Map<string, string>();
  let done = 0;
  const copy = async (job: CopyJob): Promise<void> => {
    throwIfAborted(signal);
    const { checksum } = await runner.copy(job);
    checksums.set(job.key, checksumText(checksum));
    copied(job);
    done += job.bytes;
    progress?.(done, total);
  };
  await sideBySide(jobs, copy, AT_ONCE);
  return checksums;
}
