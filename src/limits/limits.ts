/**
 * Bounds and defaults that the formats and several components share, with the relations between them checked at load.
 * A bound that only one component needs, such as a timeout or a retry count, stands in that component.
 */
import { assert } from '../base/assert.ts';
import { PAGE_BYTES } from '../base/bytes.ts';

export const KIB: number = 1024;
export const MIB: number = 1024 * KIB;
export const GIB: number = 1024 * MIB;

/** UTF-8 bytes of a stream name. */
export const STREAM_NAME_BYTES_MAX = 255;
/** Streams of a store with the embedded coordinator: a `Set` with deletions may fail to grow beyond 2^23 entries. */
export const STREAMS_MAX = 8_000_000;
/** Streams that one `store.appendLines` may create, unless its caller sets another limit. */
export const NEW_STREAMS_DEFAULT = 1_000;
/** Feeds of a store, and those that one stream is in: a slot has room for so many entries beside its largest record. */
export const FEEDS_MAX = 1_024;
export const FEEDS_PER_STREAM_MAX = 7;
/** UTF-8 bytes of a consumer or publisher reference: its length is one byte on disk. */
export const REFERENCE_BYTES_MAX = 255;
/** UTF-8 bytes of a stream's metadata as JSON text, and its objects and arrays inside each other. */
export const METADATA_BYTES_MAX: number = 16 * KIB;
export const METADATA_DEPTH_MAX = 64;
/** Bytes of a record's key. */
export const KEY_BYTES_MAX: number = 64 * KIB;
/** Headers of a record, UTF-8 bytes of one name, and bytes of all names and values. */
export const HEADERS_MAX = 1_024;
export const HEADER_NAME_BYTES_MAX = 255;
export const HEADERS_BYTES_MAX: number = 64 * KIB;

/** A ring has at least two slots: one fills while another is flushed. */
export const SLOTS_MIN = 2;
export const SLOTS_MAX = 64;
export const SLOTS_DEFAULT = 4;
export const SLOT_BYTES_MIN: number = 64 * KIB;
/** Positions in a slot are unsigned 32-bit; the whole ring must fit one WebAssembly memory of 4 GiB. */
export const SLOT_BYTES_MAX: number = 512 * MIB;
export const SLOT_BYTES_DEFAULT: number = 32 * MIB;
export const RING_BYTES_MAX: number = 2 * GIB;
/**
 * A slot generation with records of so many streams waits for the next one, to become one segment with it; with more of
 * them, both might have more runs than a segment takes. The ring has two slots left for appends then
 * (docs/internals/decisions/flush.md).
 */
export const HELD_STREAMS_MIN = 3_000;
export const HELD_STREAMS_MAX = 100_000;
export const HELD_SLOTS_MIN = 4;

/** The producer closes a block when it holds this much, so that the WAL worker can start on it. */
export const BLOCK_BYTES_TARGET: number = MIB;
/** It offers a block that holds this much, though more is coming, where the WAL worker has nothing else to write. */
export const BLOCK_BYTES_OFFERED: number = 64 * KIB;
/** The most the WAL worker writes in one call. */
export const WRITE_BYTES_MAX: number = 8 * MIB;

/**
 * Uncompressed bytes of a chunk's frames; a single larger record makes a larger chunk
 * (docs/internals/decisions/reads.md).
 */
export const CHUNK_RAW_BYTES_TARGET: number = 64 * KIB;
/** In a stream with `compression: 'lz4'`, a frame or chunk takes no more records once it holds this much. */
export const SMALL_CHUNK_BYTES: number = 16 * KIB;
/** A compressed form that is larger than this share of its input is not worth decompressing at every read. */
export const COMPRESSED_SHARE_MAX: number = 7 / 8;
/** A smaller piece of a compressed block makes a poor chunk: the flush compresses it again, with its neighbours. */
export const REUSED_PIECE_BYTES_MIN: number = 16 * KIB;
/** No chunk is larger, whatever its header claims: checked before anything is allocated. */
export const CHUNK_RAW_BYTES_MAX: number = SLOT_BYTES_MAX;
/** The frames of a packed chunk. Below the least, zstd saves less than its call costs. The most bounds memory. */
export const PACKED_RAW_BYTES_MIN: number = KIB;
export const PACKED_RAW_BYTES_MAX: number = 2 * MIB;
/** Tracking that rides on a records chunk, uncompressed. */
export const CHUNK_TRAILER_BYTES_MAX: number = 64 * MIB;
/** Offsets, with or without a record, that one chunk covers: its header counts them in 32 bits. */
export const CHUNK_OFFSETS_MAX: number = 2 ** 32 - 1;
/** Runs and chunks of one segment: they bound the footer, which is read whole. */
export const SEGMENT_RUNS_MAX: number = 2 ** 20;
export const SEGMENT_CHUNKS_MAX: number = 2 ** 22;
/** No segment or object is larger: checked before a footer's claims are believed. */
export const OBJECT_BYTES_MAX: number = 64 * GIB;

/** Keys of one reservation: enough for any writer, and few enough for one answer of a coordinator. */
export const RESERVATION_COUNT_MAX = 100_000;

/**
 * Without a WAL: how many objects are under way, how large they get, and how long one waits for more (milliseconds).
 */
export const DISKLESS_SLOTS_DEFAULT = 8;
export const DISKLESS_SLOT_BYTES_DEFAULT: number = 8 * MIB;
export const DISKLESS_INTERVAL_DEFAULT = 250;

/** Lanes of producers in other threads: each takes a ring of memory, and as much disk. */
export const PRODUCERS_MAX = 64;

export const RECORD_BYTES_DEFAULT: number = 16 * MIB;
/** A line of input that carries a record. JSON writes a control character in six bytes. */
export const LINE_BYTES_DEFAULT: number = 100 * MIB;
/** What a large request may keep of a line or a record: the largest usual record, in base64. */
export const LARGE_BODY_BYTES: number = 32 * MIB;
assert(LINE_BYTES_DEFAULT > 6 * RECORD_BYTES_DEFAULT + KIB, 'whatever a read prints can be appended again');
/** Arrays and objects inside each other, and values of any kind, in one line of JSON. */
export const JSON_DEPTH_MAX = 100_000;
export const JSON_VALUES_MAX = 10_000_000;
export const QUEUED_BYTES_DEFAULT: number = 64 * MIB;
export const CACHE_BYTES_DEFAULT: number = 32 * MIB;

assert(BLOCK_BYTES_TARGET % PAGE_BYTES === 0, 'a block target is whole pages');
assert(WRITE_BYTES_MAX >= BLOCK_BYTES_TARGET, 'one write takes at least one block');
assert(SLOT_BYTES_MAX * SLOTS_MIN <= RING_BYTES_MAX, 'the largest slot still allows a ring');
assert(CHUNK_RAW_BYTES_TARGET < 2 ** 32 && CHUNK_RAW_BYTES_MAX < 2 ** 32, 'chunk lengths are 32-bit');

/** A frame is closed when it holds this much, so that a point read decodes little and chunks fill evenly. */
export const FRAME_BYTES_TARGET: number = 64 * KIB;
assert(FRAME_BYTES_TARGET <= CHUNK_RAW_BYTES_TARGET, 'a chunk takes at least one usual frame');
assert(4 * SMALL_CHUNK_BYTES >= FRAME_BYTES_TARGET, 'the size of a call allows for four frames in each target');

/** Consumer references of a stream: one more is refused. */
export const REFERENCES_MAX = 65_536;

/** Publishers that a stream remembers: with one more, the one that published least recently is forgotten. */
export const PUBLISHERS_MAX = 65_536;
/** Tracking in one frame: it fits the smallest slot, and a large state takes several frames. */
export const TRACKING_FRAME_BYTES_MAX: number = 16 * KIB;
assert(TRACKING_FRAME_BYTES_MAX + 4 * PAGE_BYTES <= SLOT_BYTES_MIN, 'a tracking frame fits the smallest slot');
/** Runs with tracking since the last snapshot: they bound what opening a stream reads. */
export const TRACKING_RUNS_MAX = 256;

/** Streams that the statistics of tracking look at, and that may wait to be counted. */
export const STREAMS_LISTED = 1_024;
