/**
 * Deletes many objects. Deletes come in bursts, when a merge has replaced its inputs, and a burst that is throttled
 * takes the readers of the same bucket with it: so the pace gives way quickly and comes back slowly.
 */
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { isObjectKey } from '../../object/object-key.ts';
import type { DeleteFailed } from '../../object/object-store.ts';
import { backoffDelay, isRetryable } from '../../object/retry.ts';
import type { S3Requests } from './requests.ts';
import { errorName } from './s3-errors.ts';
import { sdk } from './sdk.ts';

/** S3 takes no more keys in one request. */
const BATCH_KEYS_MAX = 1000;
const BATCH_KEYS_MIN = 10;
const BATCH_KEYS_STEP = 100;
/** Requests of one key each that are under way at once, at full pace. */
const SINGLES_MAX = 16;
/** How long a server is believed to take no batches: a mistake, or a policy that has changed, is not for ever. */
const SINGLES_TIME = 3_600_000;

/** How many keys the next request names: halved when throttled, a step more after each success. */
export class DeletePace {
  /** Monotonic time until which each key is a request of its own. */
  singlesUntil: number = -Infinity;
  #batchKeys = BATCH_KEYS_MAX;

  get batchKeys(): number {
    return this.#batchKeys;
  }

  get singles(): number {
    return Math.ceil((SINGLES_MAX * this.#batchKeys) / BATCH_KEYS_MAX);
  }

  slower(): void {
    this.#batchKeys = Math.max(BATCH_KEYS_MIN, Math.floor(this.#batchKeys / 2));
  }

  faster(): void {
    this.#batchKeys = Math.min(BATCH_KEYS_MAX, this.#batchKeys + BATCH_KEYS_STEP);
  }
}

/** What became of one step's keys. Those that it does not mention stay unconfirmed: the caller asks again. */
interface StepResult {
  readonly gone: string[];
  readonly errors: Map<string, unknown>;
}

/** The codes of single keys that stand for overload; every other one is final for now. */
const PASSING: ReadonlySet<string> = new Set(['SlowDown', 'InternalError', 'ServiceUnavailable', 'OperationAborted']);

/**
 * After these answers to a batch, single deletes may still work. Google Cloud Storage has answered 400, other servers
 * 405 and 501; Ceph answers 403 if the permission is for a prefix and not for the bucket.
 */
const NO_BATCHES: ReadonlySet<unknown> = new Set([400, 403, 405, 501]);

/** Returns the keys that are certainly gone. Rejects only when the service refuses and nothing was deleted. */
export async function deleteObjects(
  requests: S3Requests,
  keys: readonly string[],
  pace: DeletePace,
  failed: DeleteFailed = () => undefined,
): Promise<string[]> {
  const gone: string[] = [];
  const { clock } = requests.environment;
  const valid = [...new Set(keys)].filter(isObjectKey);
  const run: Run = { requests, pace, failed, gone, waiting: valid };
  let refusal: MillraceError | undefined;
  if (clock.monotonic() >= pace.singlesUntil) {
    refusal = await deleteInSteps(run, false);
    if (!NO_BATCHES.has(detailOf(refusal, 'status'))) return ended(run, refusal);
  }
  const before = gone.length;
  const singleRefusal = await deleteInSteps(run, true);
  if (refusal !== undefined && gone.length > before) pace.singlesUntil = clock.monotonic() + SINGLES_TIME;
  // Denied in both forms, it is the service that refuses, and not a key that is locked.
  const isDenied = gone.length === 0 && run.waiting.length < valid.length && isAccessDenied(refusal);
  return ended(run, singleRefusal ?? (isDenied ? refusal : undefined));
}

interface Run {
  readonly requests: S3Requests;
  readonly pace: DeletePace;
  readonly failed: DeleteFailed;
  readonly gone: string[];
  waiting: string[];
}

function ended({ gone, waiting, failed }: Run, refusal: MillraceError | undefined): string[] {
  if (refusal === undefined) return gone;
  if (gone.length === 0) throw refusal;
  for (const key of waiting) failed(key, refusal);
  return gone;
}

/** Works until no key waits or the attempts are used up. Returns the refusal of the service that ended it early. */
async function deleteInSteps(run: Run, isSingly: boolean): Promise<MillraceError | undefined> {
  const { requests, pace, failed, gone } = run;
  let failures = 0;
  let refusedKeys = 0;
  let isFromEnd = false;
  while (run.waiting.length > 0 && failures < requests.policy.attempts) {
    if (failures > 0) {
      await requests.environment.sleep(backoffDelay(requests.policy, failures, requests.environment.random));
    }
    const batch = run.waiting.slice(0, isSingly ? pace.singles : pace.batchKeys);
    let result: StepResult;
    try {
      result = await (isSingly ? deleteSingly(requests, batch) : deleteBatch(requests, batch));
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      if (!error.retryable) return error;
      result = { gone: [], errors: new Map(batch.map((key) => [key, error])) };
    }
    gone.push(...result.gone);
    for (const [key, error] of result.errors) failed(key, error);
    const later = batch.filter((key) => isRetryable(result.errors.get(key)));
    run.waiting = [...run.waiting.slice(batch.length), ...later];
    refusedKeys += result.errors.size - later.length;
    if (isSingly && gone.length === 0 && refusedKeys >= SINGLES_MAX) {
      // Keys that stay locked collect at the front. If the last are denied too, every other would be asked in vain.
      if (isFromEnd) break;
      isFromEnd = true;
      refusedKeys = 0;
      run.waiting.reverse();
    }
    failures = later.length === 0 ? 0 : failures + 1;
    if (failures === 0) pace.faster();
    else pace.slower();
  }
  return undefined;
}

/** Rejects if nothing was deleted and a failure is neither passing nor a matter of its key. */
async function deleteSingly(requests: S3Requests, batch: readonly string[]): Promise<StepResult> {
  const { gone, errors }: StepResult = { gone: [], errors: new Map() };
  const deleteOne = async (key: string): Promise<void> => {
    await requests.once({
      operation: 'DeleteObject',
      key,
      send: async (client, abortSignal) => {
        const command = new (sdk().DeleteObjectCommand)({ Bucket: requests.bucket, Key: requests.remoteKey(key) });
        // Google Cloud Storage minds a key that is gone already.
        await client.send(command, { abortSignal }).catch((error: unknown) => {
          if (errorName(error) !== 'NoSuchKey') throw error;
        });
      },
    });
    gone.push(key);
  };
  await Promise.all(batch.map((key) => deleteOne(key).catch((error: unknown) => errors.set(key, error))));
  if (gone.length === 0) {
    for (const error of errors.values()) if (!isRetryable(error) && !isAccessDenied(error)) throw error;
  }
  return { gone, errors };
}

async function deleteBatch(requests: S3Requests, batch: readonly string[]): Promise<StepResult> {
  const response = await requests.once({
    operation: 'DeleteObjects',
    send: (client, abortSignal) => {
      const Objects = batch.map((key) => ({ Key: requests.remoteKey(key) }));
      const command = new (sdk().DeleteObjectsCommand)({ Bucket: requests.bucket, Delete: { Objects, Quiet: false } });
      return client.send(command, { abortSignal });
    },
  });
  const asked = new Set(batch);
  const gone: string[] = [];
  const errors = new Map<string, unknown>();
  for (const { Key } of response.Deleted ?? []) {
    const key = Key === undefined ? undefined : requests.localKey(Key);
    if (key !== undefined && asked.delete(key)) gone.push(key);
  }
  for (const { Key, Code = '' } of response.Errors ?? []) {
    const key = Key === undefined ? undefined : requests.localKey(Key);
    if (key === undefined || !asked.delete(key)) continue;
    if (Code === 'NoSuchKey') gone.push(key);
    else errors.set(key, keyError(requests, key, errorName({ name: Code })));
  }
  return { gone, errors };
}

function keyError({ place }: S3Requests, key: string, reason: string): MillraceError {
  const message = `DeleteObjects of ${key} at ${place} failed: ${reason}`;
  const details = { operation: 'DeleteObjects', key, reason };
  return PASSING.has(reason)
    ? new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details })
    : new MillraceError('ERR_MILLRACE_REFUSED', `${message}; check permissions and object locks`, { details });
}

function isAccessDenied(error: unknown): boolean {
  return detailOf(error, 'reason') === 'AccessDenied';
}

function detailOf(error: unknown, name: string): unknown {
  return isMillraceError(error) ? error.details[name] : undefined;
}
