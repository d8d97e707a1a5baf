/**
 * Assigns the input runs of a job to outputs. Each class normally gets outputs of its own, of about equal size. Pure.
 */
import { required } from '../../base/assert.ts';
import type { PlacedParent, StreamParents } from '../rewrite/layout.ts';
import type { CompactionSettings } from '../common/settings.ts';
import { outputsFor } from '../common/sizes.ts';
import { bucketOf, undivided } from '../common/stream-class.ts';

/**
 * Each class keeps an output open while the job goes through the streams, which takes memory. Streams whose records
 * expire have one class for each interval of time in which they do. If a job has more classes than this, those of
 * adjacent intervals share outputs.
 */
export const CLASSES_MAX = 8;

interface ClassOutputs {
  readonly share: number;
  output: number;
  bytes: number;
}

export class OutputAssigner {
  readonly #maxBytes: number;
  /**
   * The current output of each class, in two maps: for the streams that are not packed, and for those that are. They
   * must not share outputs, because the coordinator records only for a whole object whether it is packed.
   */
  readonly #sides: readonly Map<string, ClassOutputs>[];
  readonly #packs: boolean;
  #outputs = 0;

  constructor(streams: readonly StreamParents[], settings: Pick<CompactionSettings, 'targetBytes' | 'maxBytes'>) {
    this.#maxBytes = settings.maxBytes;
    this.#packs = streams.some(({ compression }) => compression === 'zstd');
    const sides = [new Map<string, number>(), new Map<string, number>()];
    for (const stream of streams) {
      const bytes = required(sides[this.#sideOf(stream)], 'there are two sides');
      for (const { className, run } of stream.parents)
        bytes.set(className, (bytes.get(className) ?? 0) + run.byteLength);
    }
    const most = sides.every(({ size }) => size > 0) ? CLASSES_MAX / 2 : CLASSES_MAX;
    this.#sides = sides.map((bytes) => {
      const classes = new Map<string, ClassOutputs>();
      for (const names of combineClasses(bytes, most)) {
        const total = names.reduce((sum, name) => sum + (bytes.get(name) ?? 0), 0);
        const shared = { share: total / outputsFor(total, settings), output: this.#nextOutput(), bytes: 0 };
        for (const name of names) classes.set(name, shared);
      }
      return classes;
    });
  }

  /**
   * Returns the number of the output that takes the run. It must be called once for each run, in the order of streams
   * and offsets.
   */
  place(stream: StreamParents, { className, run }: PlacedParent): number {
    const place = required(this.#sides[this.#sideOf(stream)]?.get(className), 'every class of the job was counted');
    const full = place.bytes >= place.share || place.bytes + run.byteLength > this.#maxBytes;
    if (full && place.bytes > 0) {
      place.output = this.#nextOutput();
      place.bytes = 0;
    }
    place.bytes += run.byteLength;
    return place.output;
  }

  /**
   * Returns 1 for a stream that goes into packed outputs, or else 0. Hidden streams are never packed, and an object
   * counts as packed in spite of them. So in a job that packs they go into the packed outputs, which saves outputs just
   * for them.
   */
  #sideOf({ compression, isHidden }: StreamParents): number {
    return Number(compression === 'zstd' || (this.#packs && isHidden === true));
  }

  #nextOutput(): number {
    this.#outputs += 1;
    return this.#outputs - 1;
  }
}

/**
 * Groups the classes that share outputs. To get down to `most` groups, it combines classes that expire in adjacent
 * intervals, and no others, so more groups may remain.
 */
export function combineClasses(bytes: ReadonlyMap<string, number>, most: number = CLASSES_MAX): string[][] {
  const buckets: { names: string[]; bytes: number }[] = [];
  const groups: string[][] = [];
  const ascending = [...bytes].sort(([left], [right]) => (bucketOf(left) ?? 0) - (bucketOf(right) ?? 0));
  for (const [name, size] of ascending) {
    if (bucketOf(name) === undefined) groups.push([name]);
    else buckets.push({ names: [name], bytes: size });
  }
  // Keyed streams have many classes, by size and by config. Those that differ only in the suffix that `undivided`
  // removes count as one here. Counting each would force more classes of expiring data to share objects, which could
  // then not be deleted when the earlier of that data expires.
  const shared = new Set(groups.flat().map(undivided)).size;
  while (buckets.length > 1 && shared + buckets.length > most) {
    let smallest = 0;
    const pairBytes = (index: number): number => (buckets[index]?.bytes ?? 0) + (buckets[index + 1]?.bytes ?? 0);
    for (let index = 1; index + 1 < buckets.length; index += 1) {
      if (pairBytes(index) < pairBytes(smallest)) smallest = index;
    }
    const [left, right] = buckets.slice(smallest, smallest + 2) as [(typeof buckets)[number], (typeof buckets)[number]];
    buckets.splice(smallest, 2, { names: [...left.names, ...right.names], bytes: left.bytes + right.bytes });
  }
  return [...groups, ...buckets.map(({ names }) => names)];
}
