/* The memory that the kernel shares with `src/codec/text-memory.ts`, which asks for each part by its name. */
#include <stdint.h>
#include <wasm_simd128.h>

typedef uint8_t u8;
typedef uint32_t u32;
typedef int32_t i32;
typedef uint64_t u64;
typedef int64_t i64;

#define EXPORT(name) __attribute__((export_name(name)))
#define INLINE static inline __attribute__((always_inline))

#define INPUT_BYTES 262144
/* Any one record or line fits, however much its escapes add. Only the pages that are used take memory. */
#define OUTPUT_BYTES (10 * INPUT_BYTES)
/* So much is staged in one call, so that it is still in the cache when it is copied. */
#define STAGED_BYTES 65536
/* Loads and copies go 16 bytes at a time, and past their end. */
#define SLACK 64
#define ROWS 4096
#define COLUMNS 1024
#define PATH_BYTES 1024
#define NAMES_BYTES 65536
#define INITIALS 1024
#define NAME_HASHES 8192

/* An array with slack behind it. It exports its address as `name_at`, and its length as `name_length`. */
#define AREA(type, name, length)                                                                                       \
  static type name[length + SLACK / sizeof(type)] __attribute__((aligned(16)));                                        \
  EXPORT(#name "_at") void *name##_at(void) { return name; }                                                           \
  EXPORT(#name "_length") u32 name##_length(void) { return length; }

AREA(u8, input, INPUT_BYTES)
AREA(u8, output, OUTPUT_BYTES)
/* For each line in the input: where it starts and ends, plus `shift`. */
AREA(u32, ranges, 2 * INPUT_BYTES)
/* For each staged record: its timestamp and its publishing id, or NaN, and its first line. */
AREA(double, times, ROWS)
AREA(double, ids, ROWS)
AREA(u32, first_lines, ROWS)
/*
 * For each staged record: where in the input the value of its stream field starts and ends. The range is empty for an
 * odd line, and is that of the previous record if their values are equal.
 */
AREA(u32, stream_ranges, 2 * ROWS)
/* For each record to write, which also has its `times`. Starts count from the input's, and a length of -1 is null. */
AREA(double, offsets, ROWS)
AREA(i32, key_starts, ROWS)
AREA(i32, key_lengths, ROWS)
AREA(i32, value_starts, ROWS)
AREA(i32, value_lengths, ROWS)
AREA(i32, header_counts, ROWS)
/* What `classify` or `judge_records` has found. */
AREA(u8, value_kinds, ROWS)
AREA(u8, key_path, PATH_BYTES)
AREA(u8, time_path, PATH_BYTES)
AREA(u8, stream_path, PATH_BYTES)
/* The headers that every record gets, as they lie in a key field. */
AREA(u8, common_headers, NAMES_BYTES)
/* For CSV, `,"name":` of each column, and where each ends. For an export, what begins each line. See also `where.h`. */
AREA(u8, names, NAMES_BYTES)
AREA(u32, name_ends, COLUMNS)
/* The tests of a read's filter, as `where.h` describes them. Their numbers are in `times`. */
AREA(u32, paths, COLUMNS)
/* By `initial_of`: whether a cell that begins so may be blank, or the name of a column. */
AREA(u8, initials, INITIALS)
/* By the hash of `is_proof`: whether a name has it. */
AREA(u8, name_hashes, NAME_HASHES)

/* What the last call has done. The lines from `sure_end` to `unsure_end` are the caller's. */
typedef struct {
  double least_id;
  u32 records, bytes, user_bytes, value_bytes, headers, largest, sure_end, unsure_end, doubts;
} Staged;

static Staged staged;

/* Exports a function `staged_name`. */
#define RESULT(name)                                                                                                   \
  EXPORT("staged_" #name) typeof(staged.name) staged_##name(void) { return staged.name; }

RESULT(least_id)
RESULT(records)
RESULT(bytes)
RESULT(user_bytes)
RESULT(value_bytes)
RESULT(headers)
RESULT(largest)
RESULT(sure_end)
RESULT(unsure_end)
RESULT(doubts)

static u32 line_count, shift;

/* The input has `count` lines, and begins at `start` of the bytes that their ranges tell of. */
EXPORT("loaded") void loaded(u32 count, u32 start) { line_count = count, shift = start; }

INLINE u8 *line_start(u32 line) { return input + (ranges[2 * line] - shift); }
INLINE u8 *line_end(u32 line) { return input + (ranges[2 * line + 1] - shift); }

#define PUT(out, text) ((u8 *)__builtin_memcpy(out, text, sizeof text - 1) + sizeof text - 1)

INLINE u8 *put_bytes(u8 *out, const u8 *from, u32 length) {
  for (u32 at = 0; at < length; at += 16) wasm_v128_store(out + at, wasm_v128_load(from + at));
  return out + length;
}

INLINE v128_t equal(v128_t bytes, u8 wanted) { return wasm_i8x16_eq(bytes, wasm_i8x16_splat(wanted)); }

/* How many of 16 bytes come before the first that is marked. */
INLINE u32 before(v128_t marks) { return __builtin_ctz(wasm_i8x16_bitmask(marks) | 0x10000); }

/* The first `wanted` from `at` on, or `end`. */
INLINE const u8 *find(const u8 *at, const u8 *end, u8 wanted) {
  for (u32 count = 16; count == 16 && at < end; at += count) count = before(equal(wasm_v128_load(at), wanted));
  return at < end ? at : end;
}

INLINE int is_digit(u32 byte) { return byte - '0' < 10; }

INLINE int is_same(const u8 *one, const u8 *other, u32 length) {
  for (u32 at = 0; at < length; at++)
    if (one[at] != other[at]) return 0;
  return 1;
}
