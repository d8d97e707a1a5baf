/** Bounds the members of all groups together, and the memory that they take. */
import { MIB } from '../../../limits/limits.ts';

/** Of names, metadata and assignments. */
const MEMBER_BYTES_MAX: number = 128 * MIB;

export class Budget {
  #freeMembers: number;
  #freeBytes: number;

  constructor(members: number, bytes: number = MEMBER_BYTES_MAX) {
    this.#freeMembers = members;
    this.#freeBytes = bytes;
  }

  /** Takes both or nothing. `bytes` is negative for a member that shrinks. */
  take(members: number, bytes: number): boolean {
    if (members > this.#freeMembers || bytes > this.#freeBytes) return false;
    this.release(-members, -bytes);
    return true;
  }

  release(members: number, bytes: number): void {
    this.#freeMembers += members;
    this.#freeBytes += bytes;
  }
}
