/** The header of Kafka's record batch, message format 2. Integers are big-endian and signed, but for the CRC. */

/** int64 */
export const BASE_OFFSET_AT = 0;
/** int32: the bytes that follow this field. */
export const LENGTH_AT = 8;
/** int32 */
export const LEADER_EPOCH_AT = 12;
/** int8, at the same position in the older formats. */
export const MAGIC_AT = 16;
/** uint32: the CRC-32C of everything from the attributes on. */
export const CRC_AT = 17;
/** int16 */
export const ATTRIBUTES_AT = 21;
/** int32 */
export const LAST_OFFSET_DELTA_AT = 23;
/** int64 */
export const BASE_TIMESTAMP_AT = 27;
/** int64 */
export const MAX_TIMESTAMP_AT = 35;
/** int64, or -1 without idempotence, as are the next two. */
export const PRODUCER_ID_AT = 43;
/** int16 */
export const PRODUCER_EPOCH_AT = 51;
/** int32 */
export const BASE_SEQUENCE_AT = 53;
/** int32 */
export const RECORD_COUNT_AT = 57;
export const BATCH_HEADER_BYTES = 61;

/** The bytes of a batch that its length field does not count. */
export const LOG_OVERHEAD_BYTES = 12;
export const MAGIC = 2;

/** Bits of the attributes. */
export const CODEC_MASK = 0x07;
export const LOG_APPEND_TIME = 0x08;
export const TRANSACTIONAL = 0x10;
export const CONTROL = 0x20;

export const CODEC = { none: 0, gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const;
