/** How much of a store its replica has. The directory keeps that in `SENT`, for the next opening. */
import { isAt, markBehind, readSentMarker, type SentMarker, writeSentMarker } from '../sent-marker.ts';
import { editsOf, identityOf, type ReplicaSource, revisionOf, type Standing, standingOf } from './source.ts';
import type { PointHead } from './tenure.ts';

/** How often a store looks, in memory, for upkeep to record and for the first edit after a quiet interval. */
export const LOOK_INTERVAL = 100;

export class Progress {
  readonly #source: ReplicaSource;
  /** The store as it was when the target last had all of it. */
  #sent: (Standing & { readonly marker: SentMarker }) | undefined;
  #written: SentMarker | undefined;

  constructor(source: ReplicaSource) {
    this.#source = source;
  }

  /** The checksum of the point that has all edits up to the last that was sent. */
  get point(): string | undefined {
    return this.#sent?.marker.point;
  }

  get hasUnsentEdits(): boolean {
    return this.#sent?.edits !== editsOf(this.#source);
  }

  /** Whether the target has the results of upkeep too. */
  get isCurrent(): boolean {
    return this.#sent?.revision === revisionOf(this.#source);
  }

  /** Before the first change: goes on from the marker, if the directory has not moved since. */
  async resume(isNew: boolean): Promise<void> {
    const { environment, paths, ledger } = this.#source;
    const standing = await ledger.read((state) => standingOf(this.#source, state));
    const marker = (this.#written = readSentMarker(environment.fileSystem, paths.root));
    if (isNew) await this.sent(standing);
    else if (marker !== undefined && isAt(marker, standing.position)) this.#sent = { ...standing, marker };
  }

  /** A point is confirmed. */
  sent({ revision, edits, position }: Standing, head?: PointHead, history?: string): Promise<void> {
    const writer = identityOf(this.#source.environment, this.#source.paths.root);
    const marker = { ...position, history, number: head?.number ?? 0, point: head?.point, writer };
    this.#sent = { revision, edits, position, marker };
    return this.record();
  }

  /** Another writer has gone on. */
  fellBehind(): void {
    this.#sent &&= { ...this.#sent, marker: { ...this.#sent.marker, isBehind: true } };
    void markBehind(this.#source.environment.fileSystem, this.#source.paths.root, this.#written);
  }

  /** The target has turned out to lack the marked point. */
  forget(): void {
    this.#sent = undefined;
  }

  /** Moves the marker past upkeep. Never rejects: without it, the directory only seems to have changes of its own. */
  async record(): Promise<void> {
    const { environment, paths, ledger } = this.#source;
    if (this.#sent === undefined) return;
    if (this.#sent.marker.manifest !== String(ledger.revised) && !this.hasUnsentEdits)
      this.#sent = { ...this.#sent, marker: { ...this.#sent.marker, manifest: String(ledger.revised) } };
    if (this.#sent.marker === this.#written) return;
    this.#written = this.#sent.marker;
    try {
      await writeSentMarker(environment.fileSystem, paths.root, this.#written);
    } catch {
      // As on a full disk.
    }
  }
}
