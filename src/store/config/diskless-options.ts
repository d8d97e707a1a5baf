/** Options of stores without a WAL. */
import { checkOptionNames } from '../../errors/option-names.ts';
import { limitedAddressSpace } from '../../base/address-space.ts';
import {
  DISKLESS_INTERVAL_DEFAULT,
  DISKLESS_SLOT_BYTES_DEFAULT,
  DISKLESS_SLOTS_DEFAULT,
  QUEUED_BYTES_DEFAULT,
  SLOT_BYTES_DEFAULT,
  SLOT_BYTES_MAX,
  SLOT_BYTES_MIN,
  SLOTS_MAX,
  SLOTS_MIN,
} from '../../limits/limits.ts';
import { geometryProblem } from '../../ring/geometry.ts';
import { flag, invalid, whole } from '../../errors/argument-checks.ts';
import { type DurationInput, type SizeInput, toBytes, toMilliseconds } from '../../units/values.ts';

/** How appends of a store without a WAL become objects. */
export interface DisklessOptions {
  /**
   * An object is uploaded when it holds this many bytes, a multiple of 64 KiB; it also bounds an atomic batch. Default
   * 8 MiB, and 32 MiB for a batch unless there are more than 8 slots under an address-space limit.
   */
  readonly slotBytes?: SizeInput;
  /**
   * Milliseconds until it is uploaded although it does not. Each process makes an object this often while it appends,
   * and an append waits for it and for the upload. Default 250.
   */
  readonly interval?: DurationInput;
  /** Objects that may be gathered, uploaded and committed at the same time. Default 8. */
  readonly slots?: number;
  /** Bytes of appends that may wait while all slots are in use. Default 64 MiB. */
  readonly maxQueuedBytes?: SizeInput;
  /**
   * Commits appends as soon as no other commit is under way, and keeps small objects in PostgreSQL until compaction
   * moves them. Default false.
   */
  readonly inline?: boolean;
}

export interface DisklessSettings {
  readonly slotBytes: number;
  readonly interval: number;
  readonly slots: number;
  readonly maxQueuedBytes: number;
  readonly inline: boolean;
  /** What a slot can grow to for one batch. */
  readonly batchSlotBytes: number;
}

const NAMES = new Set(['slotBytes', 'interval', 'slots', 'maxQueuedBytes', 'inline']);

export function disklessSettings(given: DisklessOptions = {}): DisklessSettings {
  if (typeof given !== 'object') throw invalid('option diskless must be an object');
  checkOptionNames(given, NAMES, 'open', 'diskless.');
  const interval = toMilliseconds('diskless.interval', given.interval);
  const maxQueuedBytes = toBytes('diskless.maxQueuedBytes', given.maxQueuedBytes);
  const settings = {
    slotBytes: whole(
      'diskless.slotBytes',
      toBytes('diskless.slotBytes', given.slotBytes),
      DISKLESS_SLOT_BYTES_DEFAULT,
      SLOT_BYTES_MIN,
      SLOT_BYTES_MAX,
    ),
    interval: whole('diskless.interval', interval, DISKLESS_INTERVAL_DEFAULT, 1, 2 ** 31 - 1),
    slots: whole('diskless.slots', given.slots, DISKLESS_SLOTS_DEFAULT, SLOTS_MIN, SLOTS_MAX),
    maxQueuedBytes: whole('diskless.maxQueuedBytes', maxQueuedBytes, QUEUED_BYTES_DEFAULT, 0, Number.MAX_SAFE_INTEGER),
    inline: flag('diskless.inline', given.inline),
  };
  const problem = geometryProblem(settings);
  const batchSlotBytes =
    given.slotBytes === undefined && mayGrow(settings.slots) ? SLOT_BYTES_DEFAULT : settings.slotBytes;
  if (problem === undefined) return { ...settings, batchSlotBytes };
  throw invalid(`options diskless.slots ${settings.slots} and diskless.slotBytes ${settings.slotBytes}: ${problem}`);
}

/** Room to grow is reserved at open: for many slots, gigabytes that a limited address space may not have. */
function mayGrow(slots: number): boolean {
  return slots <= DISKLESS_SLOTS_DEFAULT || limitedAddressSpace() === undefined;
}
