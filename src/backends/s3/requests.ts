/**
 * Sends requests to one bucket: one place for attempts, timeouts, error codes and counters. The SDK's own retries are
 * off: they would multiply with these, and they know neither our clock nor our signal.
 */
import { onAbort } from '../../base/abort-listeners.ts';
import { aborted, throwIfAborted, unlessAborted } from '../../errors/aborted.ts';
import type { S3Client } from '@aws-sdk/client-s3';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { RequestCounts } from '../../object/request-tally.ts';
import { retry, type RetryEnvironment, type RetryPolicy } from '../../object/retry.ts';
import type { StallLimit } from './stall-limit.ts';
import {
  errorName,
  type FailedRequest,
  isExpiry,
  mayBeExpiry,
  providerError,
  s3Error,
  statusOf,
  through,
} from './s3-errors.ts';
import { sdk } from './sdk.ts';
import type { Signer, SigningClient } from './signing-client.ts';
import type { StoreMemory } from './store-memory.ts';
import { Watch } from './watch.ts';

const UPLOADS: ReadonlySet<string> = new Set(['PutObject', 'UploadPart']);

/**
 * The SDK notes with every answer how far the clock is from the server's. When that moves by so many milliseconds, a
 * clock has jumped, and the refusal of a signature may be no more than that; servers mind 15 minutes.
 */
const CLOCK_JUMP_MIN = 240_000;
/** Under some policies HEAD of any missing key is refused: not each of those is worth a call to the provider. */
const RENEWAL_PAUSE = 60_000;

/** Failures that a server reports only to those whom it has let in. */
const ACCEPTED_REASONS: ReadonlySet<unknown> = new Set(['NoSuchKey', 'PreconditionFailed']);

/** One request. The command is built inside, anew for each attempt. */
export interface S3Request<T> {
  /** In S3's words, such as `PutObject`. */
  readonly operation: string;
  readonly key?: string;
  /** Ends the request and its attempts. */
  readonly signal?: AbortSignal | undefined;
  /** The server may work on it for minutes, and sends blanks meanwhile. Default false. */
  readonly isLengthy?: boolean;
  /** It succeeds with any status, so it says nothing of the credentials. */
  readonly isProbe?: true;
  readonly send: (client: S3Client, signal: AbortSignal, attempt: number) => Promise<T>;
}

export interface S3RequestsOptions {
  readonly client: SigningClient;
  readonly memory: StoreMemory;
  readonly bucket: string;
  readonly prefix: string;
  /** Bucket and endpoint for messages. */
  readonly place: string;
  readonly proxy?: () => string | undefined;
  readonly secrets: readonly string[];
  readonly policy: RetryPolicy;
  readonly environment: RetryEnvironment;
  readonly stallLimit: StallLimit;
  /** The credentials come from the SDK's provider chain. */
  readonly hasProvider: boolean;
  readonly conditionalWrites: boolean;
}

export class S3Requests {
  readonly counters: RequestCounts = new RequestCounts();
  readonly bucket: string;
  readonly place: string;
  readonly policy: RetryPolicy;
  readonly environment: RetryEnvironment;
  readonly memory: StoreMemory;
  readonly #options: S3RequestsOptions;
  /** Ends the pauses between attempts, whose timers would keep the process alive. */
  readonly #closing = new AbortController();
  /** When renewed credentials last got a refusal that names no cause, by the monotonic clock. */
  #forbiddenAt = -Infinity;

  constructor(options: S3RequestsOptions) {
    this.#options = options;
    this.memory = options.memory;
    this.bucket = options.bucket;
    this.place = options.place;
    this.policy = options.policy;
    this.environment = options.environment;
  }

  /** The option `requestTimeout`. */
  get timeout(): number {
    return this.#options.stallLimit.timeout;
  }

  /** The key as S3 knows it. */
  remoteKey(key: string): string {
    return this.#options.prefix + key;
  }

  /** The reverse of `remoteKey`; `undefined` for a key outside the prefix. */
  localKey(remoteKey: string): string | undefined {
    const { prefix } = this.#options;
    return remoteKey.startsWith(prefix) ? remoteKey.slice(prefix.length) : undefined;
  }

  /** Sends until it is answered or the policy is used up. Rejects with a coded error. */
  send<T>(request: S3Request<T>): Promise<T> {
    const { clock } = this.environment;
    // Time in which bytes moved is not held against the policy: on a slow link, one attempt would use all of it.
    let usefulTime = 0;
    const wasted = { now: () => clock.now(), monotonic: () => clock.monotonic() - usefulTime };
    const attemptOnce = async (attempt: number): Promise<T> => {
      if (this.#options.memory.isSilent && UPLOADS.has(request.operation)) await this.#probe(request);
      const watch = this.watch(request.isLengthy);
      return this.#attempt(request, attempt, watch).finally(() => (usefulTime += watch.usefulTime));
    };
    const sleep = (milliseconds: number): Promise<void> => this.#pause(milliseconds, request.signal);
    const environment = { ...this.environment, clock: wasted, sleep };
    return retry(attemptOnce, this.policy, environment, request.signal).catch((error: unknown) => {
      // Closing resets the connections, which is no outage.
      if (isMillraceError(error) && error.retryable) this.#throwIfClosed();
      throw error;
    });
  }

  /** Tells a slow link, which deserves a longer limit, from a server that hangs. Any status is an answer. */
  #probe(upload: S3Request<unknown>): Promise<void> {
    const send = async (client: S3Client, abortSignal: AbortSignal): Promise<void> => {
      const command = new (sdk().HeadObjectCommand)({ Bucket: this.bucket, Key: this.remoteKey(upload.key ?? '') });
      await client.send(command, { abortSignal }).catch((error: unknown) => {
        if (statusOf(error) === undefined) throw error;
      });
    };
    return this.once({ ...upload, operation: 'HeadObject', isProbe: true, send });
  }

  /** If it ends early, the next attempt says why. */
  async #pause(milliseconds: number, signal: AbortSignal | undefined): Promise<void> {
    this.#throwIfClosed();
    const pause = new AbortController();
    const releases = [this.#closing.signal, signal].map((cause) => cause && onAbort(cause, () => pause.abort()));
    await this.environment.sleep(milliseconds, pause.signal).catch(() => undefined);
    for (const release of releases) release?.();
  }

  /** Sends once, or twice if the credentials had to be renewed. */
  once<T>(request: S3Request<T>, attempt: number = 0): Promise<T> {
    return this.#attempt(request, attempt, this.watch(request.isLengthy));
  }

  watch(isLengthy?: boolean): Watch {
    return new Watch(this.#options.stallLimit, isLengthy);
  }

  /** Counts the failure of a request, and returns what its caller is told. */
  failed(operation: string, key: string | undefined, error: unknown, watch: Watch): MillraceError {
    const isTimeout = watch.isExpired && !isMillraceError(error);
    const coded = isTimeout ? this.#timedOut(operation, watch) : s3Error(error, this.#facts({ operation, key }));
    this.counters.failed(operation, coded.code);
    return coded;
  }

  close(): void {
    this.#closing.abort();
    this.#options.client.destroy();
  }

  async #attempt<T>(request: S3Request<T>, attempt: number, watch: Watch): Promise<T> {
    const { operation, key, signal } = request;
    throwIfAborted(signal);
    this.#throwIfClosed();
    this.counters.sent(operation);
    const stop = (): void => watch.abort();
    signal?.addEventListener('abort', stop, { once: true });
    try {
      const result = await watch.during(() => this.#sendSigned(request, attempt, watch));
      watch.succeeded();
      if (request.isProbe !== true) this.#options.memory.accepted();
      return result;
    } catch (error) {
      const coded = this.failed(operation, key, signal?.aborted === true ? aborted(signal) : error, watch);
      if (ACCEPTED_REASONS.has(coded.details['reason'])) this.#options.memory.accepted();
      throw coded;
    } finally {
      signal?.removeEventListener('abort', stop);
    }
  }

  /** A token may end before the time that its provider gave. So a refused one is renewed, once. */
  async #sendSigned<T>(request: S3Request<T>, attempt: number, watch: Watch): Promise<T> {
    const { client } = this.#options;
    const { clock } = this.environment;
    let signer = await this.#fromProvider(request, watch, () => client.signer(watch.signal));
    for (let isRenewed = false; ; isRenewed = true) {
      this.#throwIfClosed();
      const { config } = signer.client;
      const offset = config.systemClockOffset;
      try {
        return await sendWith(signer, request, attempt, watch);
      } catch (error) {
        if (watch.signal.aborted) throw error;
        const isClockCorrected = Math.abs(config.systemClockOffset - offset) >= CLOCK_JUMP_MIN;
        const facts = { ...this.#facts(request, signer), isClockCorrected };
        if (isClockCorrected || !this.#mayRenew(error)) throw s3Error(error, facts);
        const refused = signer;
        if (!isRenewed) signer = await this.#fromProvider(request, watch, () => client.renew(refused, watch.signal));
        if (signer.secrets.join() === refused.secrets.join()) {
          const { expiresAt } = signer;
          const isRenewable = expiresAt !== undefined && (isExpiry(error) || expiresAt <= clock.now());
          if (!isRenewable && errorName(error) === 'Unknown') this.#forbiddenAt = clock.monotonic();
          throw s3Error(error, { ...facts, isRenewable });
        }
        this.counters.sent(request.operation);
      }
    }
  }

  #mayRenew(error: unknown): boolean {
    const { hasProvider, memory, environment } = this.#options;
    const isUsual = errorName(error) === 'Unknown' && environment.clock.monotonic() - this.#forbiddenAt < RENEWAL_PAUSE;
    return hasProvider && memory.wasAccepted && (isExpiry(error) || (mayBeExpiry(error) && !isUsual));
  }

  async #fromProvider(request: S3Request<unknown>, watch: Watch, ask: () => Promise<Signer>): Promise<Signer> {
    try {
      return await ask();
    } catch (error) {
      const { operation } = request;
      if (watch.isExpired) throw this.#timedOut(operation, watch, 'no answer from the credential provider');
      throw providerError(error, this.#facts(request));
    }
  }

  #facts({ operation, key }: { operation: string; key?: string | undefined }, signer?: Signer): FailedRequest {
    const { place, secrets, memory, conditionalWrites } = this.#options;
    const past = {
      wasAccepted: memory.wasAccepted,
      isBucket: memory.isBucket,
      hasListed: memory.knows('hasListed'),
      hasWritten: memory.knows('hasWritten'),
    };
    return {
      operation,
      key,
      place,
      proxy: this.#options.proxy?.(),
      secrets: signer?.secrets ?? secrets,
      ...past,
      conditionalWrites,
    };
  }

  #timedOut(operation: string, watch: Watch, what: string = 'no progress'): MillraceError {
    watch.timedOut();
    const place = this.place + through(this.#options.proxy?.());
    const message = `${operation} at ${place} timed out: ${what} for ${Math.round(watch.limit)} ms`;
    return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details: { operation } });
  }

  /** What was under way when the store was closed is not tried again. */
  #throwIfClosed(): void {
    if (this.#closing.signal.aborted) throw new MillraceError('ERR_MILLRACE_CLOSED', 'the object store was closed');
  }
}

/** The SDK asks for credentials once more before it signs. If they have just expired, it may wait there for ever. */
async function sendWith<T>({ client }: Signer, request: S3Request<T>, attempt: number, watch: Watch): Promise<T> {
  watch.isSigned = false;
  const sending = request.send(client, watch.signal, attempt);
  return unlessAborted(watch.signal, () => sending).catch(() => {
    // One that was sent may still write to its caller's memory.
    if (watch.isSigned || !watch.signal.aborted) return sending;
    sending.catch(() => undefined);
    throw new Error('the request was not signed in time');
  });
}
