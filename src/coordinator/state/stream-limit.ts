/** The catalogue lives on the JavaScript heap, whose exhaustion ends the process. It is refused well before that. */
import { MillraceError } from '../../errors/millrace-error.ts';
import { spareHeapBytes } from '../../limits/heap.ts';
import { KIB, MIB, STREAMS_MAX } from '../../limits/limits.ts';
import type { StreamRow } from './rows.ts';

/** More than a row, its run list and its index entries take. */
const ROW_HEAP_BYTES = 512;
/** More than a row's extras and the head of a string take. */
const METADATA_HEAP_BYTES = 128;
/** Creation leaves the rest of the heap to the program, to handles and to flushes. */
const CREATE_SHARE = 0.5;
/** A store that a process with a larger heap has filled opens as long as it fits at all. */
const LOAD_SHARE = 0.9;
/** A second copy leaves this much for what goes on beside its loading. */
const SPARE_SHARE = 1 / 32;
/** The heap allows one date marker for so many bytes. One takes up to 512. */
const HEAP_PER_DATE: number = 32 * KIB;

/** What the limit looks at. */
interface Catalogue {
  readonly streams: { readonly size: number };
  readonly catalogueBytes: number;
  readonly heapBytes: number;
}

/** What a stream counts against the heap. */
export function heapBytesOf(name: Pick<string, 'length'>): number {
  return ROW_HEAP_BYTES + 2 * name.length;
}

/** What a stream's metadata, as JSON text, counts on top. */
export function metadataHeapBytes(metadata: string | undefined): number {
  return metadata === undefined ? 0 : METADATA_HEAP_BYTES + 2 * metadata.length;
}

/** Throws unless a stream of that name may be created. Returns what it counts against the heap. */
export function checkRoomToCreate(
  { streams, catalogueBytes, heapBytes }: Catalogue,
  name: string,
  metadata?: string,
): number {
  const isAtMaximum = streams.size >= STREAMS_MAX;
  const growth = heapBytesOf(name) + metadataHeapBytes(metadata);
  if (!isAtMaximum && catalogueBytes + growth <= heapBytes * CREATE_SHARE) return growth;
  const problem = isAtMaximum
    ? 'which is the maximum: delete streams, or use another store'
    : `the limit for ${heapOf(heapBytes)}: delete streams, or ${remedy(heapBytes)}`;
  throw tooMany(`cannot create stream ${name}: the store has ${streams.size} streams, ${problem}`, streams, heapBytes);
}

/** Throws unless the stream may have this metadata instead of its own. It may always have less. */
export function checkRoomForMetadata(catalogue: Catalogue, stream: StreamRow, metadata: string | undefined): void {
  const { streams, catalogueBytes, heapBytes } = catalogue;
  const growth = metadataHeapBytes(metadata) - metadataHeapBytes(stream.metadata);
  if (growth <= 0 || catalogueBytes + growth <= heapBytes * CREATE_SHARE) return;
  const problem = `${streams.size} streams and their metadata are the limit for ${heapOf(heapBytes)}`;
  const message = `cannot store metadata of stream ${stream.name}: ${problem}: delete some, or ${remedy(heapBytes)}`;
  throw tooMany(message, streams, heapBytes);
}

/** Date markers have a share of their own, so that they never cause a stream to be refused. */
export function hasRoomForDates({ dateMarkers, heapBytes }: Catalogue & { readonly dateMarkers: number }): boolean {
  return dateMarkers * HEAP_PER_DATE < heapBytes;
}

/** Throws when the streams that are loaded so far leave no room. */
export function checkRoomToLoad({ streams, catalogueBytes, heapBytes }: Catalogue): void {
  if (catalogueBytes <= heapBytes * LOAD_SHARE) return;
  const problem = `the store has ${streams.size} streams or more, too many for ${heapOf(heapBytes)}`;
  throw tooMany(`${problem}: ${remedy(heapBytes)}`, streams, heapBytes);
}

/** Throws when the heap is in fact nearly full. The reckoning knows nothing of what the program holds, like handles. */
export function checkSpareHeap(heapBytes: number): void {
  if (spareHeapBytes(heapBytes) > heapBytes * SPARE_SHARE) return;
  throw new MillraceError('ERR_MILLRACE_TOO_MANY_STREAMS', `${heapOf(heapBytes)} is nearly full: ${remedy(heapBytes)}`);
}

/** Whether the reckoning leaves room for a second copy beside it. */
export function fitsTwice({ catalogueBytes, heapBytes }: Catalogue): boolean {
  return 2 * catalogueBytes <= heapBytes * LOAD_SHARE;
}

function heapOf(heapBytes: number): string {
  return `a heap of ${Math.round(heapBytes / MIB)} MiB`;
}

function remedy(heapBytes: number): string {
  return `start Node with a larger heap, such as --max-old-space-size=${Math.ceil((2 * heapBytes) / MIB)}`;
}

function tooMany(message: string, streams: Catalogue['streams'], heapBytes: number): MillraceError {
  const details = { streams: streams.size, heapBytes };
  const error = new MillraceError('ERR_MILLRACE_TOO_MANY_STREAMS', message, { details });
  // Until its stack is formatted, an error holds its callers, and through them the catalogue of a closed store.
  return Object.assign(error, { stack: error.stack });
}
