/**
 * The markers that are stored among a stream's consumer offsets, and their one codec. A marker looks like a consumer:
 * it has a reference and an offset. Its reference starts with a control character, which no consumer's can, and holds
 * the rest of its data. See `docs/internals/formats/manifest.md`.
 *
 * Date, expiry and start markers are *timed*: each carries a time. Only coordinators hold them, in the room that
 * consumers leave under their limit. The fourth kind, the eviction marker, has no type here. Only earlier releases
 * wrote it, and nothing reads its data.
 */
import { crypto } from '../base/built-ins.ts';

const MARKER_PREFIX = '\u0001';
const TIMED_PREFIX = `${MARKER_PREFIX}@`;

/** The stream's records up to `offset` had been stored by `time`. */
export interface DateMarker {
  readonly kind: 'date';
  readonly offset: number;
  readonly time: number;
  /** The marker is void in any other epoch, because a truncation gives its offsets to other records. */
  readonly epoch: number;
}

/** At `time`, a compaction job dropped tombstones, of which the last was at `offset`. */
export interface ExpiryMarker {
  readonly kind: 'expiry';
  readonly offset: number;
  readonly time: number;
}

/** A consumer began after the expiries up to `offset` or, on the index of a feed, after those up to `time`. */
export interface StartMarker {
  readonly kind: 'start';
  readonly offset: number;
  readonly time: number;
  /** The result of `hashConsumer`. */
  readonly consumerHash: string;
}

export type Marker = DateMarker | ExpiryMarker | StartMarker;

/** A decoded marker, with the reference under which it can be removed. */
export type StoredMarker = Marker & { readonly reference: string };

/** Whether the reference belongs to a marker of any of the four kinds, and so to no consumer. */
export function isMarker(reference: string): boolean {
  return reference.startsWith(MARKER_PREFIX);
}

export function isTimedMarker(reference: string): boolean {
  return reference.startsWith(TIMED_PREFIX);
}

/** Returns the reference under which the marker's offset is stored. */
export function encodeMarker(marker: Marker): string {
  if (marker.kind === 'date') return `${TIMED_PREFIX}${marker.time}/${marker.epoch}`;
  if (marker.kind === 'expiry') return `${TIMED_PREFIX}x${marker.offset}:${marker.time}`;
  return `${TIMED_PREFIX}s${marker.consumerHash}:${marker.time}`;
}

/** Returns the timed markers among a stream's offsets. */
export function decodeMarkers(offsets: Iterable<readonly [string, number]>): StoredMarker[] {
  return [...offsets].flatMap(([reference, offset]): StoredMarker | [] => {
    if (!isTimedMarker(reference)) return [];
    const [head = '', tail] = reference.slice(TIMED_PREFIX.length).split(/[:/]/);
    const stored = { reference, offset };
    if (head.startsWith('x')) return { ...stored, kind: 'expiry', time: Number(tail) };
    if (head.startsWith('s')) return { ...stored, kind: 'start', time: Number(tail), consumerHash: head.slice(1) };
    return { ...stored, kind: 'date', time: Number(head), epoch: Number(tail) };
  });
}

/** A start marker holds a hash, because the consumer's own reference may already have the maximum length. */
export function hashConsumer(reference: string): string {
  return crypto().createHash('sha256').update(reference).digest('base64url').slice(0, 22);
}
