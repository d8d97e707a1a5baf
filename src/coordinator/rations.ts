/**
 * Keeps the manifest writable on a full disk, where one failed write would stop it. Changes that free room, or finish
 * what is under way, borrow from the reserve. Those that could be repeated without end are refused before any write.
 */
import { textBytes } from '../base/write-text.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { ROOM_REMEDY } from '../errors/write-failure.ts';
import type { Change, Ledger } from './ledger.ts';

/** The room that a store keeps for itself on the manifest's disk. `Reserve` documents each member. */
export interface DiskReserve {
  readonly freeBytes: () => number;
  readonly isLentToJob: boolean;
  isAmple(): boolean;
  isFull(bytes?: number): boolean;
  isLow(): boolean;
  lend<T>(work: () => Promise<T>): Promise<T>;
  noteFlush(bytes: number): void;
}

/** Queues a change. Before the change stores metadata it calls `admit`, which throws unless that has room. */
export type Enqueue<Answer> = (admit?: (metadata: string | undefined) => void) => Promise<Answer>;

export class Rations {
  readonly #reserve: DiskReserve;
  readonly #directory: string;
  readonly #ledger: Ledger;
  /** Of the metadata in all changes that are under way. */
  #metadataBytes = 0;

  /** `directory` is the one that errors name. */
  constructor(reserve: DiskReserve, directory: string, ledger: Ledger) {
    this.#reserve = reserve;
    this.#directory = directory;
    this.#ledger = ledger;
  }

  /** Refuses the change, or queues it, with a loan if it needs one. */
  async pass<Answer>(change: Change<Answer>, enqueue: Enqueue<Answer>): Promise<Answer> {
    const reserve = this.#reserve;
    if (change.segment !== undefined) reserve.noteFlush(change.segment.bytes);
    if (change.cost === 'frees') return reserve.isAmple() ? enqueue() : reserve.lend(enqueue);
    if (change.cost === 'small') return this.#withMetadata((admit) => this.#sparing(change, () => enqueue(admit)));
    if ((change.cost === 'job' && reserve.isLentToJob) || !reserve.isFull(change.bytes)) return enqueue();
    if (change.postponed !== undefined) return change.postponed;
    throw this.#full(ROOM_REMEDY);
  }

  /** Most of the reserve is for changes that certainly end a run. */
  async #sparing<Answer>({ endsRun }: Change<Answer>, enqueue: () => Promise<Answer>): Promise<Answer> {
    const reserve = this.#reserve;
    if (reserve.isAmple()) return enqueue();
    if (reserve.isFull() && reserve.isLow() && (endsRun === undefined || !(await this.#ledger.read(endsRun))))
      throw this.#full('free disk space, trim past the end of a segment, or delete a stream');
    return reserve.lend(enqueue);
  }

  /** Metadata frees no room and may exceed a loan, so it needs free room, together with all that is under way. */
  #withMetadata<Answer>(enqueue: Enqueue<Answer>): Promise<Answer> {
    let bytes = 0;
    const admit = (metadata: string | undefined): void => {
      if (metadata === undefined) return;
      // A change may be judged twice.
      this.#metadataBytes -= bytes;
      bytes = textBytes(metadata);
      this.#metadataBytes += bytes;
      if (this.#reserve.isFull(this.#metadataBytes)) throw this.#full(ROOM_REMEDY);
    };
    return enqueue(admit).finally(() => (this.#metadataBytes -= bytes));
  }

  #full(remedy: string): MillraceError {
    const directory = this.#directory;
    return new MillraceError('ERR_MILLRACE_DISK_FULL', `${directory}: the disk is full: ${remedy}`, {
      details: { directory },
    });
  }
}
