/**
 * Writes one object: as a single request up to the size of two parts where memory allows, as a multipart upload beyond.
 * Parts are copies in memory, so each attempt sends its body from the start.
 *
 * A reply can be lost after its request took effect. The next attempt is then refused because the key exists, by
 * ourselves: a random word stored with the object tells whose it is.
 */
import { createHash } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import type { PageArena } from '../../base/page-arena.ts';
import { systemTimers } from '../../base/timers.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { objectExists, UPLOAD_LOST } from '../../object/object-errors.ts';
import type { ObjectWriter } from '../../object/object-store.ts';
import { isForbidden } from './absence.ts';
import { deleteObjects, DeletePace } from './deletion.ts';
import { DIGEST_FIELD, headObject, WRITER_FIELD } from './metadata.ts';
import { MultipartUpload } from './multipart-upload.ts';
import type { PartPlan } from './options.ts';
import type { S3Requests } from './requests.ts';
import { errorName, statusOf } from './s3-errors.ts';
import { sdk } from './sdk.ts';

export interface S3WriterOptions {
  readonly memory: PageArena;
  readonly requests: S3Requests;
  readonly key: string;
  readonly parts: PartPlan;
  readonly expectedBytes?: number | undefined;
  readonly conditionalWrites: boolean;
  /** Random, and different for each writer. */
  readonly nonce: string;
}

const HTTP_PRECONDITION_FAILED = 412;
const NO_BYTES = new Uint8Array(0);

/** Refusals that an earlier attempt of the same writer may have caused. */
const MAYBE_OURS: ReadonlySet<string> = new Set(['PreconditionFailed', 'NoSuchUpload', 'InvalidPart']);

export class S3Writer implements ObjectWriter {
  readonly copies = true;
  readonly #options: S3WriterOptions;
  #buffer: Uint8Array;
  #filled = 0;
  #bytes = 0;
  #upload: MultipartUpload | undefined;
  #state: 'open' | 'failed' | 'committed' | 'aborted' = 'open';
  /** The request that makes the object visible was sent: it may exist whatever the answer was. */
  #inDoubt = false;

  constructor(options: S3WriterOptions) {
    this.#options = options;
    const { memory, parts, expectedBytes = 0 } = options;
    // Growing later takes a copy, and fresh memory if two writers share the arena.
    this.#buffer = memory.take(expectedBytes > parts.partBytes ? parts.singleBytes : parts.partBytes);
  }

  async write(bytes: Uint8Array): Promise<void> {
    assert(this.#state === 'open', 'a writer takes bytes until it failed or ended');
    await this.#guard(async () => {
      for (let offset = 0; offset < bytes.byteLength;) {
        // A full buffer waits for the next byte: an object of exactly that size is a single request.
        if (this.#filled === this.#buffer.length) await this.#makeRoom();
        const length = Math.min(bytes.byteLength - offset, this.#buffer.length - this.#filled);
        this.#buffer.set(bytes.subarray(offset, offset + length), this.#filled);
        this.#filled += length;
        offset += length;
      }
      this.#bytes += bytes.byteLength;
    });
  }

  async commit(): Promise<number> {
    assert(this.#state === 'open', 'a writer commits once, and not after a failure');
    await this.#guard(() => (this.#upload === undefined ? this.#commitWhole() : this.#commitParts(this.#upload)));
    this.#state = 'committed';
    // A gateway's rule for paths or sizes may let a claim pass and deny every segment.
    if (!this.#options.key.startsWith('owners/')) this.#options.requests.memory.learn('hasWritten');
    this.#giveBack();
    return this.#bytes;
  }

  async abort(): Promise<void> {
    if (this.#state === 'committed' || this.#state === 'aborted') return;
    this.#state = 'aborted';
    this.#giveBack();
    const { requests, key } = this.#options;
    const isStored = this.#endUpload();
    try {
      // A server that hangs is not waited for twice. A late answer deletes nothing: the key may be in use again.
      if (!(await finishesWithin(isStored, requests.timeout, systemTimers))) return;
      if (await isStored) await deleteObjects(requests, [key], new DeletePace());
    } catch {
      // The coordinator knows the key and deletes what may be there once its reservation has expired.
    }
  }

  /** Resolves to whether the object has arrived all the same. */
  async #endUpload(): Promise<boolean> {
    await this.#upload?.abort();
    return this.#inDoubt && this.#isOurs();
  }

  /** The first buffer grows to what a single request takes; beyond, it is the first parts of an upload. */
  async #makeRoom(): Promise<void> {
    const { key, requests, parts, memory } = this.#options;
    const { partBytes, parallelParts, singleBytes } = parts;
    if (this.#upload !== undefined) return this.#sendPart(this.#upload);
    if (this.#buffer.length < singleBytes) {
      const larger = this.#options.memory.take(singleBytes);
      larger.set(this.#buffer);
      this.#giveBack();
      this.#buffer = larger;
      return;
    }
    // Not every server checks the condition on a multipart upload: ask once, before the work.
    await this.#refuseExisting();
    const metadata = this.#metadata();
    const upload = await MultipartUpload.begin({ requests, key, parallelParts, memory, metadata });
    this.#upload = upload;
    if (singleBytes === partBytes) return this.#sendPart(upload);
    const whole = this.#buffer;
    this.#buffer = NO_BYTES;
    for (let from = 0; from < singleBytes; from += partBytes) {
      await upload.add(whole.subarray(from, from + partBytes), partBytes);
    }
    this.#buffer = memory.take(partBytes);
    this.#filled = 0;
  }

  /** Nothing is sent from it any more. */
  #giveBack(): void {
    this.#options.memory.giveBack(this.#buffer);
    this.#buffer = NO_BYTES;
  }

  async #sendPart(upload: MultipartUpload): Promise<void> {
    const full = this.#buffer;
    // It is the upload's from here on, whatever comes of it.
    this.#buffer = NO_BYTES;
    await upload.add(full, this.#filled);
    this.#filled = 0;
    this.#buffer = this.#options.memory.take(this.#options.parts.partBytes);
  }

  async #commitWhole(): Promise<void> {
    const { requests, key, conditionalWrites } = this.#options;
    if (!conditionalWrites) await this.#refuseExisting();
    const body = this.#buffer.subarray(0, this.#filled);
    const digest = createHash('md5').update(body).digest();
    this.#inDoubt = true;
    const stored = await requests.send({
      operation: 'PutObject',
      key,
      send: (client, abortSignal, attempt) =>
        this.#orOurs(attempt, async () => {
          const command = new (sdk().PutObjectCommand)({
            Bucket: requests.bucket,
            Key: requests.remoteKey(key),
            Body: body,
            ContentLength: body.length,
            ContentMD5: digest.toString('base64'),
            Metadata: { ...this.#metadata(), [DIGEST_FIELD]: digest.toString('hex') },
            ...(conditionalWrites ? { IfNoneMatch: '*' } : {}),
          });
          return (await client.send(command, { abortSignal })).ETag;
        }),
    });
    requests.counters.moved('PutObject', body.length);
    // Most servers answer with the digest of what they stored; where they do not, the length is asked for.
    if (stored?.replaceAll('"', '') !== digest.toString('hex')) await this.#checkLength();
  }

  async #commitParts(upload: MultipartUpload): Promise<void> {
    if (this.#filled > 0) await this.#sendPart(upload);
    await upload.finishParts();
    this.#inDoubt = true;
    const { conditionalWrites } = this.#options;
    await upload.complete(conditionalWrites, (attempt, send) => this.#orOurs(attempt, send));
    await this.#checkLength();
  }

  /** Sends; when refused, finds out whether an earlier attempt had succeeded. A gateway may repeat even the first. */
  async #orOurs(attempt: number, send: () => Promise<string | undefined>): Promise<string | undefined> {
    try {
      return await send();
    } catch (error) {
      if (!MAYBE_OURS.has(errorName(error)) && statusOf(error) !== HTTP_PRECONDITION_FAILED) throw error;
      const isOurs = await this.#isOurs().catch((failure: unknown) => {
        throw attempt > 0 ? failure : error;
      });
      if (isOurs) return undefined;
      throw error;
    }
  }

  async #isOurs(): Promise<boolean> {
    const { requests, key, nonce } = this.#options;
    return (await headObject(requests, key))?.writer === nonce;
  }

  async #refuseExisting(): Promise<void> {
    const { requests, key } = this.#options;
    const head = await headObject(requests, key).catch((error: unknown) => {
      // HEAD has found nothing, and a writer that may not read can get no better proof.
      if (!isForbidden(error, 'GetObject')) throw error;
    });
    if (head !== undefined) throw objectExists(key, requests.place);
  }

  /** An object that is not as long as what was written would be noticed by its first reader, too late. */
  async #checkLength(): Promise<void> {
    const { requests, key } = this.#options;
    const stored = (await headObject(requests, key))?.bytes;
    if (stored === this.#bytes) return;
    const lost = requests.memory.isBucket ? { reason: UPLOAD_LOST } : {};
    throw new MillraceError(
      'ERR_MILLRACE_WRITE_FAILED',
      `${requests.place} stored ${stored ?? 'none'} of the ${this.#bytes} bytes of object ${key}`,
      { details: { key, bytes: this.#bytes, stored: stored ?? null, ...lost } },
    );
  }

  #metadata(): Record<string, string> {
    return { [WRITER_FIELD]: this.#options.nonce };
  }

  async #guard(action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (error) {
      this.#state = 'failed';
      const { key, requests } = this.#options;
      if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_EXISTS')) throw error;
      this.#inDoubt = false;
      throw objectExists(key, requests.place);
    }
  }
}
