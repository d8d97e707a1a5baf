/**
 * Writes points, and remembers what the target holds. After a failure that is uncertain, so the shipper is dropped,
 * and the next one lists the target again.
 */
import { unlessCorrupt } from '../target/catalogue.ts';
import { copyAll } from '../target/copier.ts';
import { type CopyJob, type CopyRunner, runCopyJob } from '../target/copy-job.ts';
import { backupKey, encodeHead, SEGMENT_PREFIX } from '../target/format.ts';
import { noteOptions } from '../target/options-note.ts';
import {
  checksumOf,
  encodePoint,
  loadPoint,
  type Piece,
  PIECE_PREFIX,
  pieceKey,
  type Point,
} from '../target/point-format.ts';
import { standbyTime, type Terms } from '../target/terms.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import type { ImageObject } from '../../coordinator/manifest/image.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { KIB } from '../../limits/limits.ts';
import type { ObjectEntry } from '../../object/object-store.ts';
import { openDescriptor } from '../../object/open-descriptor.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import { writeObject } from '../../object/write-object.ts';
import { SegmentReader } from '../../segment/reader.ts';
import { optionsFile } from '../../store/directory/options-file.ts';
import type { Lineage } from '../lineage.ts';
import { sendManifest, type SentManifest } from './manifest-files.ts';
import { Pruner } from './pruner.ts';
import { type ReplicaInstant, type ReplicaSource, type Standing, takeInstant } from './source.ts';
import type { Target } from './target.ts';
import { type PointHead, randomId, type Survey, type Tenure } from './tenure.ts';
import type { SlotGeneration } from './unflushed.ts';

const PIECES_AT_ONCE = 2;
/** A local segment up to this size is copied in this thread, so that a quiet store starts no worker for its replica. */
const COPIED_HERE_BYTES_MAX: number = 256 * KIB;
/** The target is checked for lost objects this often, or once in `retain` if that is shorter. */
const RECHECK_INTERVAL_MAX = 3_600_000;
/** However short `retain` is, checks take about one request a second: five, and one more for every 1,000 objects. */
const RECHECK_INTERVAL_MIN = 5_000;
const RECHECK_INTERVAL_PER_OBJECT = 1;

export interface Shipping {
  readonly source: ReplicaSource;
  readonly place: Target;
  readonly tenure: Tenure;
  readonly lineage: Lineage;
  readonly retain: number;
  readonly signal: AbortSignal;
  readonly counters: { sentBytes: number };
  /** A shared word that changes whenever an upload gets on. */
  readonly steps: Int32Array;
}

export class Shipper {
  /** False once a point has failed. */
  isUsable: boolean = true;
  readonly #shipping: Shipping;
  readonly #pruner: Pruner;
  #number: number;
  #latest: PointHead | undefined;
  /** Keys of the segments and pieces that this shipper's last point needs. */
  #needed = new Set<string>();
  /** Other keys that the listing showed, until a point releases them. */
  #listed = new Set<string>();
  #sweptAt = 0;
  /** When the last listing of the target began, in monotonic time. */
  #listedAt: number;
  /** How many objects that listing showed. */
  #listedCount = 0;
  /** The sizes of the segments that the listing showed and that may be newer than the latest point, by key. */
  readonly #unvouched = new Map<string, number>();
  #manifest: SentManifest | undefined;
  #slotGenerations: readonly SlotGeneration[] = [];
  /** As its first point found them, until they are tidied. */
  #terms: Terms | undefined;

  private constructor(shipping: Shipping, survey: Survey) {
    const { numbers, latest } = survey;
    this.#shipping = shipping;
    this.#pruner = new Pruner(shipping.place, survey, shipping.retain);
    this.#number = (numbers.at(-1) ?? 0) + 1;
    this.#latest = latest;
    this.#listedAt = shipping.source.environment.clock.monotonic();
  }

  static async open(shipping: Shipping, survey: Survey, failed: Shipper | undefined): Promise<Shipper> {
    const shipper = new Shipper(shipping, survey);
    await shipper.#takeStock(failed);
    return shipper;
  }

  /** Writes a point of the store as it is now. */
  async ship(): Promise<readonly [Standing, PointHead, history: string | undefined]> {
    const { source } = this.#shipping;
    // First, so that an outage costs no copy and keeps no segment from being deleted.
    await this.#checkTarget();
    this.isUsable = false;
    // They change only as the store opens.
    if (this.#needed.size === 0) await this.#noteOptions();
    const { pinned } = source.collector;
    try {
      const instant = await takeInstant(source, this.#slotGenerations, ({ segments }) => {
        for (const { key } of segments) if (this.#lacks(key)) pinned.add(key);
      });
      const manifest = await sendManifest(source, instant.manifest, this.#manifest, this.#put);
      this.#manifest = manifest;
      await this.#sendSegments(instant.segments);
      await sideBySide([...instant.contents], (entry) => this.#put(...entry), PIECES_AT_ONCE);
      return [instant, ...(await this.#commit(instant, manifest))];
    } finally {
      pinned.clear();
    }
  }

  /** Whether the last listing is too old to rely on. */
  get isRecheckDue(): boolean {
    const { source, retain } = this.#shipping;
    const age = source.environment.clock.monotonic() - this.#listedAt;
    const least = RECHECK_INTERVAL_MIN + this.#listedCount * RECHECK_INTERVAL_PER_OBJECT;
    return this.isUsable && age >= Math.min(Math.max(retain, least), RECHECK_INTERVAL_MAX);
  }

  /**
   * Lists the target again, and returns the keys that the last point needs and the target has lost. After a loss this
   * shipper is unusable, and the next one sends what is missing.
   */
  async recheck(): Promise<string[]> {
    const { source, place, tenure } = this.#shipping;
    const begunAt = source.environment.clock.monotonic();
    if (this.#latest === undefined || this.#needed.size === 0) {
      // It has sent no point yet, and its first one would rely on the old listing.
      this.isUsable = false;
      return [];
    }
    // First, because a writer that has replaced this one prunes objects that are not lost.
    await tenure.check(place);
    await this.#noteOptions();
    const [lost, point] = [new Set(this.#needed), backupKey(this.#latest.number)];
    if ((await place.objects.size(point)) === undefined) lost.add(point);
    let count = 0;
    for (const prefix of [PIECE_PREFIX, SEGMENT_PREFIX]) {
      for await (const { key } of place.objects.list(prefix)) {
        lost.delete(key);
        count += 1;
      }
    }
    this.#listedAt = begunAt;
    this.#listedCount = count;
    this.isUsable = lost.size === 0;
    return [...lost];
  }

  /** Does nothing unless its last point was confirmed. A failure leaves the shipper usable. */
  async prune(now: number): Promise<void> {
    if (!this.isUsable || this.#needed.size === 0) return;
    const [{ place, tenure }, terms] = [this.#shipping, this.#terms];
    this.#terms = undefined;
    if (terms !== undefined) await tenure.tidy(place, terms, now);
    await this.#pruner.index().finally(() => this.#pruner.step(now, this.#needed));
  }

  /**
   * Whether a quiet store owes another point, because the target would otherwise keep erased data for ever: in WAL
   * frames that have been flushed since, in a manifest that has been replaced, or in leftovers.
   */
  async isStale(): Promise<boolean> {
    const { source, retain } = this.#shipping;
    const now = source.environment.clock.now();
    if (retain === Infinity || Math.abs(now - (this.#latest?.createdAt ?? now)) < standbyTime(retain)) return false;
    if (this.#isSweepDue(now) || this.#manifest?.fileNumber !== source.ledger.extent.fileNumber) return true;
    return source.ledger.read(({ lanes }) =>
      this.#slotGenerations.some(({ lane, slotSequence }) => slotSequence <= (lanes.get(lane)?.slotSequence ?? -1)),
    );
  }

  /** A failure that lasts must not send the manifest and the WAL again and again. */
  async #takeStock(failed: Shipper | undefined): Promise<void> {
    const target = this.#shipping.place.objects;
    const latest = this.#latest;
    const pieces = new Map<string, ObjectEntry>();
    for await (const entry of target.list(PIECE_PREFIX)) pieces.set(entry.key, entry);
    this.#listed = new Set(pieces.keys());
    const point = latest && (await loadPoint(target, latest).catch(unlessCorrupt));
    const entriesOf = ({ snapshot, log }: SentManifest): (ObjectEntry | undefined)[] =>
      [...snapshot, ...log].map((piece) => pieces.get(pieceKey(piece)));
    this.#sweptAt = point?.sweptAt ?? 0;
    if (failed !== undefined && failed.#latest?.point === latest?.point)
      this.#slotGenerations = failed.#slotGenerations.filter((each) =>
        each.pieces.every((piece) => pieces.has(pieceKey(piece))),
      );
    this.#manifest = [failed && failed.#manifest, point].find(
      (each) => each !== undefined && !entriesOf(each).includes(undefined),
    );
    // By the target's clock. A point's pieces of the manifest are sent ahead of its segments.
    const vouchedUntil = (point && entriesOf(point).at(-1)?.modifiedAt) ?? -Infinity;
    for await (const { key, bytes, modifiedAt } of target.list(SEGMENT_PREFIX)) {
      this.#listed.add(key);
      if (modifiedAt >= vouchedUntil) this.#unvouched.set(key, bytes);
    }
    this.#listedCount = this.#listed.size;
  }

  async #noteOptions(): Promise<void> {
    const { source, place } = this.#shipping;
    await noteOptions(place.objects, optionsFile(source.environment.fileSystem, source.paths));
    place.onAnswer?.();
  }

  #isSweepDue(now: number): boolean {
    return this.#listed.size > 0 && Math.abs(now - this.#sweptAt) >= this.#shipping.retain;
  }

  #lacks(key: string): boolean {
    return !this.#needed.has(key) && !this.#listed.has(key);
  }

  async #checkTarget(): Promise<void> {
    const { tenure, place } = this.#shipping;
    await tenure.check(place);
    // A process that is resumed from a snapshot of its memory shares the term, and pruning may have freed its number.
    if (this.#latest === undefined || (await place.objects.size(backupKey(this.#latest.number))) !== undefined) return;
    this.isUsable = false;
    throw new MillraceError('ERR_MILLRACE_CONFLICT', `point ${this.#latest.number} is gone from the replica's target`);
  }

  readonly #put = (piece: Piece, content: Uint8Array): Promise<void> => this.#write(pieceKey(piece), [content]);

  async #write(key: string, parts: readonly Uint8Array[]): Promise<void> {
    const { place, signal, counters, steps } = this.#shipping;
    throwIfAborted(signal);
    await writeObject(place.objects, key, parts);
    Atomics.add(steps, 0, 1);
    for (const { length } of parts) counters.sentBytes += length;
  }

  async #sendSegments(segments: readonly ImageObject[]): Promise<void> {
    const { source, place, signal, counters, steps } = this.#shipping;
    const { storeId, objects: from, collector } = source;
    const doubtful = segments.filter(({ key }) => this.#unvouched.has(key));
    await sideBySide(doubtful, async ({ key, checksum }) => {
      const size = this.#unvouched.get(key) ?? 0;
      const read = (position: number, length: number): Promise<Uint8Array> => place.objects.read(key, position, length);
      await SegmentReader.open({ size, read }, { storeId, objectKey: key, checksum: BigInt(`0x${checksum}`) });
    });
    this.#unvouched.clear();
    const jobs = segments
      .filter(({ key }) => this.#lacks(key))
      .map((segment): CopyJob => ({ type: 'copy', from, to: place.descriptor, storeId, steps, ...segment }));
    await copyAll(jobs, { copy: this.#copy }, { signal }, ({ key, bytes }) => {
      Atomics.add(steps, 0, 1);
      collector.pinned.delete(key);
      counters.sentBytes += bytes;
    });
  }

  readonly #copy: CopyRunner['copy'] = async (job) => {
    const { place } = this.#shipping;
    if (job.from.module !== DIRECTORY_MODULE || job.bytes > COPIED_HERE_BYTES_MAX) return place.pool.copy(job);
    const from = await openDescriptor(job.from);
    return runCopyJob(job, from, place.objects).finally(() => from.close());
  };

  async #commit(
    { head: facts, segments, slotGenerations }: ReplicaInstant,
    manifest: SentManifest,
  ): Promise<[PointHead, history: string | undefined]> {
    const { source, place, tenure, lineage, signal } = this.#shipping;
    const pieces = [
      ...manifest.snapshot,
      ...manifest.log,
      ...slotGenerations.flatMap((slotGeneration) => slotGeneration.pieces),
    ];
    const needed = new Set([...segments.map(({ key }) => key), ...pieces.map(pieceKey)]);
    const links = { previous: this.#latest?.point, released: this.#release(needed, facts.createdAt) };
    const point: Point = {
      ...manifest,
      ...links,
      slotGenerations,
      sweptAt: this.#sweptAt,
      nonce: randomId(source.environment.random),
    };
    const body = encodePoint(point);
    const identity = { storeId: source.storeId, number: this.#number, point: checksumOf(body) };
    const head = { ...facts, ...identity, imageBytes: body.length, hasOnlyCopies: false, followsAll: false };
    throwIfAborted(signal);
    // First: after a crash, the directory must recognize the point.
    await lineage.add(head.point, this.#latest?.point);
    const terms = await tenure.commit(place, () => this.#write(backupKey(head.number), [encodeHead(head), body]));
    if (this.#needed.size === 0) this.#terms = terms;
    this.#pruner.add(head, links);
    this.#latest = head;
    this.#needed = needed;
    this.#slotGenerations = slotGenerations;
    this.isUsable = true;
    this.#number += 1;
    return [head, terms.history];
  }

  /** Earlier points have released most of a listing, so it is named once in `retain`, and not after each opening. */
  #release(needed: ReadonlySet<string>, now: number): string[] {
    if (this.#needed.size === 0) for (const key of needed) this.#listed.delete(key);
    const released = [...this.#needed].filter((key) => !needed.has(key));
    if (!this.#isSweepDue(now)) return released;
    const leftovers = [...this.#listed].filter((key) => !needed.has(key));
    this.#listed.clear();
    this.#sweptAt = Math.max(0, now);
    return [...released, ...leftovers];
  }
}
