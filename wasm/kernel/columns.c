/*
 * Turns the frames of a chunk into columns and back: see "Packed body" in docs/internals/formats/segment.md. It uses no
 * vectors, because every machine must be able to read what another has packed. `bloom.h` builds a chunk's Bloom filter.
 */
#include <stdint.h>

typedef uint8_t u8;
typedef uint16_t u16;
typedef uint32_t u32;
typedef uint64_t u64;

/* `PACKED_RAW_BYTES_MAX`. */
#define BYTES_MAX (2 << 20)
/* Copies and varints may go this far beyond their end. */
#define SLACK_BYTES 128
/* A call of `memcpy` leaves WebAssembly, which pays only for more. */
#define SHORT_BYTES_MAX 256

/* As in src/record/frame-format.ts and header-format.ts. */
#define FRAME_HEADER_BYTES 44
#define FRAME_BYTES_MIN 48
#define KIND_RECORDS 1
#define KIND_LOST 4
#define FLAG_SPARSE 1
#define FLAG_HEADERS 2
#define ABSENT 0xffffffffu
#define COUNT_SHIFT 20
#define KEY_FIELD_MASK ((1u << COUNT_SHIFT) - 1)
#define KEY_PREFIX_BYTES 4
#define HEADER_PREFIX_BYTES 3

typedef struct __attribute__((packed, may_alias)) {
  u32 bytes, stream;
  u64 first, time;
  u32 count, span, epoch, user_bytes;
  u8 kind, flags;
  u16 extension_bytes;
} Frame;

typedef struct __attribute__((packed, may_alias)) {
  u32 value_bytes, key_word;
  int32_t time;
  /* Only in a sparse frame. */
  u32 offset;
} Record;

typedef struct __attribute__((packed, may_alias)) {
  u64 value;
} Word;

enum { FRAMES, OFFSETS, GAPS, TIMES, VALUE_LENGTHS, KEY_LENGTHS, EXTENSIONS, KEYS, HEADERS, VALUES, COLUMNS };
/* Where each column ends. */
#define DIRECTORY_BYTES (4 * COLUMNS)

static _Alignas(8) u8 frames[BYTES_MAX + SLACK_BYTES], columns[BYTES_MAX + SLACK_BYTES];

__attribute__((export_name("frames_at"))) u8 *frames_at(void) { return frames; }
__attribute__((export_name("columns_at"))) u8 *columns_at(void) { return columns; }

static inline u32 padded(u32 bytes) { return (bytes + 7) & ~7u; }
static inline u32 present(u32 length) { return length == ABSENT ? 0 : length; }
static inline u32 record_header_bytes(u32 flags) { return flags & FLAG_SPARSE ? 16 : 12; }
static inline u32 prefix_bytes(u32 headers) { return headers ? KEY_PREFIX_BYTES + headers * HEADER_PREFIX_BYTES : 0; }

#include "bloom.h"

/* Only such frames are joined: an extension speaks of the records of its own frame. */
static inline int is_plain(const Frame *frame) {
  return frame->kind == KIND_RECORDS && !(frame->flags & FLAG_SPARSE) && frame->extension_bytes == 0;
}

/* Where each column goes on, and what the next steps count from. */
typedef struct {
  u8 *heads[COLUMNS];
  u64 offset, time, mark;
} State;

static __attribute__((noinline)) void put(State *state, int column, u64 number) {
  u8 *at = state->heads[column];
  for (; number > 127; number >>= 7) *at++ = (u8)number | 128;
  *at = (u8)number;
  state->heads[column] = at + 1;
}

/* Writes how far `number` is from `last`, which it then becomes. */
static void put_step(State *state, int column, u64 *last, u64 number) {
  u64 step = number - *last;
  put(state, column, (step << 1) ^ -(step >> 63));
  *last = number;
}

static void put_bytes(State *state, int column, const u8 *from, u32 length) {
  if (length > 0) __builtin_memcpy(state->heads[column], from, length);
  state->heads[column] += length;
}

/* `first_time` is that of its first record. Returns the bytes of the frame, which has none before it is begun. */
static __attribute__((noinline)) u32 put_frame(State *state, const Frame *frame, u64 first_time) {
  if (frame->bytes == 0) return 0;
  u32 numbers[] = {frame->stream, frame->kind, frame->flags, frame->extension_bytes, frame->epoch, frame->count,
                   frame->span - frame->count};
  for (u32 index = 0; index < sizeof numbers / sizeof *numbers; index++) put(state, FRAMES, numbers[index]);
  put_step(state, FRAMES, &first_time, frame->time);
  put_step(state, OFFSETS, &state->offset, frame->first);
  state->offset += frame->span;
  return frame->bytes;
}

/* Writes what follows the header of a record, which has `room` bytes at most. Returns its bytes, or -1. */
static int32_t put_content(State *state, const Record *record, const u8 *at, u32 room, u32 *user_bytes) {
  u32 word = present(record->key_word), field = word & KEY_FIELD_MASK, headers = word >> COUNT_SHIFT;
  u32 value = present(record->value_bytes), key = record->key_word, prefix = headers ? KEY_PREFIX_BYTES : 0;
  if (field > room || value > room - field || field < prefix_bytes(headers)) return -1;
  if (headers) __builtin_memcpy(&key, at, KEY_PREFIX_BYTES);
  if (present(key) > field - prefix) return -1;
  u32 key_end = prefix + present(key);
  put(state, VALUE_LENGTHS, record->value_bytes + 1);
  put(state, KEY_LENGTHS, (key + 1) << 1 | (headers > 0));
  if (headers) put(state, KEY_LENGTHS, headers);
  if (headers) put(state, KEY_LENGTHS, field - key_end);
  put_bytes(state, KEYS, at + prefix, present(key));
  put_bytes(state, HEADERS, at + key_end, field - key_end);
  put_bytes(state, VALUES, at + field, value);
  *user_bytes += field + value - prefix_bytes(headers);
  return (int32_t)(field + value);
}

/* Returns the bytes of the joined frames, or 0 if the input is malformed. No column gets longer than the input. */
static u32 spread(State *state, u32 length) {
  Frame open = {0};
  u64 first_time = 0;
  u32 joined = 0;
  for (const u8 *at = frames, *end; at < frames + length; at = end) {
    const Frame *frame = (const Frame *)at;
    u32 front = FRAME_HEADER_BYTES + frame->extension_bytes, header_bytes = record_header_bytes(frame->flags);
    if (frame->bytes > (u32)(frames + length - at) || frame->bytes < padded(front) || frame->bytes % 8) return 0;
    if (frame->extension_bytes % 8 || frame->count > frame->span) return 0;
    if (frame->kind != KIND_RECORDS && frame->kind != KIND_LOST) return 0;
    if (is_plain(frame) && frame->count != frame->span) return 0;
    end = at + frame->bytes;
    if (!is_plain(frame)) {
      joined += put_frame(state, &open, first_time);
      open = *frame;
      open.bytes = padded(front);
      first_time = state->time;
    }
    if (frame->extension_bytes) {
      /* A publishing id or a date. */
      put_step(state, OFFSETS, &state->mark, ((const Word *)(at + FRAME_HEADER_BYTES))->value);
      put_bytes(state, EXTENSIONS, at + FRAME_HEADER_BYTES + 8, frame->extension_bytes - 8u);
    }
    at += front;
    u32 user_bytes = 0, next = 0;
    for (u32 index = 0; index < frame->count; index++) {
      const Record *record = (const Record *)at;
      if (end - at < (int32_t)header_bytes) return 0;
      u64 time = frame->time + (u64)(int64_t)record->time;
      if (is_plain(frame)) {
        int goes_on = is_plain(&open) && open.stream == frame->stream && open.epoch == frame->epoch &&
                      open.first + open.span == frame->first + index && time - open.time + 0x80000000u <= UINT32_MAX;
        if (!goes_on) {
          joined += put_frame(state, &open, first_time);
          open = (Frame){.bytes = FRAME_BYTES_MIN, .stream = frame->stream, .first = frame->first + index,
                         .time = time, .epoch = frame->epoch, .kind = KIND_RECORDS};
          first_time = time;
        }
        open.span = ++open.count;
        if (present(record->key_word) >> COUNT_SHIFT) open.flags |= frame->flags & FLAG_HEADERS;
      } else if (index == 0) {
        first_time = time;
      }
      if (frame->flags & FLAG_SPARSE) {
        put(state, GAPS, record->offset - next);
        next = record->offset + 1;
      }
      put_step(state, TIMES, &state->time, time);
      int32_t content = put_content(state, record, at + header_bytes, (u32)(end - at) - header_bytes, &user_bytes);
      if (content < 0) return 0;
      at += padded(header_bytes + (u32)content);
      open.bytes += padded(header_bytes + (u32)content);
    }
    if (at > end || user_bytes != frame->user_bytes) return 0;
  }
  return joined + put_frame(state, &open, first_time);
}

/*
 * Turns `length` bytes of `frames` into `columns`. Returns the bytes that `unpack` makes of them, or 0 if the frames
 * are malformed, or are shorter than their columns.
 */
__attribute__((export_name("pack"))) u32 pack(u32 length) {
  /* The first pass writes all columns over each other, only to measure them. */
  State measured = {0}, placed = {0};
  for (int column = 0; column < COLUMNS; column++) measured.heads[column] = columns;
  u32 joined = length > BYTES_MAX ? 0 : spread(&measured, length), end = DIRECTORY_BYTES;
  for (int column = 0; column < COLUMNS; column++) {
    placed.heads[column] = columns + end;
    ((u32 *)columns)[column] = end += (u32)(measured.heads[column] - columns);
  }
  return joined > BYTES_MAX || end > joined ? 0 : spread(&placed, length);
}

typedef struct {
  const u8 *at, *end;
} Column;

/* Beyond the end of its column it reads on, by ten bytes at most: `unpack` notices that. */
static inline u64 take(Column *column) {
  u64 number = *column->at++;
  if (number < 128) return number;
  number -= 128;
  for (u32 shift = 7; shift < 70; shift += 7) {
    u64 byte = *column->at++;
    number |= (byte & 127) << shift;
    if (byte < 128) break;
  }
  return number;
}

static inline u64 take_step(Column *column) {
  u64 number = take(column);
  return (number >> 1) ^ -(number & 1);
}

static inline int holds(const Column *column, u32 length) {
  return column->at <= column->end && length <= (u32)(column->end - column->at);
}

/* Copies up to 15 bytes too many. */
static inline u8 *take_bytes(Column *column, u8 *to, u32 length) {
  if (length > SHORT_BYTES_MAX) __builtin_memcpy(to, column->at, length);
  else for (u32 done = 0; done < length; done += 16) __builtin_memcpy(to + done, column->at + done, 16);
  column->at += length;
  return to + length;
}

/* Turns `length` bytes of `columns` into exactly `raw_bytes` of `frames`. Returns whether they are that. */
__attribute__((export_name("unpack"))) int unpack(u32 length, u32 raw_bytes) {
  if (length > BYTES_MAX || raw_bytes > BYTES_MAX) return 0;
  Column from[COLUMNS];
  u32 start = DIRECTORY_BYTES;
#pragma unroll
  for (int column = 0; column < COLUMNS; column++) {
    u32 end = ((u32 *)columns)[column];
    if (end < start || end > length) return 0;
    from[column] = (Column){columns + start, columns + end};
    start = end;
  }
  u8 *out = frames, *limit = frames + raw_bytes;
  u64 offset = 0, time = 0, mark = 0;
  while (out < limit) {
    if (!holds(&from[FRAMES], 1) || !holds(&from[OFFSETS], 1) || limit - out < FRAME_BYTES_MIN) return 0;
    Frame *frame = (Frame *)out;
    frame->stream = (u32)take(&from[FRAMES]);
    frame->kind = (u8)take(&from[FRAMES]);
    u32 flags = frame->flags = (u8)take(&from[FRAMES]), extension = frame->extension_bytes = (u16)take(&from[FRAMES]);
    frame->epoch = (u32)take(&from[FRAMES]);
    u32 count = frame->count = (u32)take(&from[FRAMES]), header_bytes = record_header_bytes(flags);
    frame->span = count + (u32)take(&from[FRAMES]);
    u64 lead = take_step(&from[FRAMES]), base = time + lead;
    out += FRAME_HEADER_BYTES;
    if (extension) {
      if (extension % 8 || extension > (u32)(limit - out) || !holds(&from[EXTENSIONS], extension - 8)) return 0;
      ((Word *)out)->value = mark += take_step(&from[OFFSETS]);
      out = take_bytes(&from[EXTENSIONS], out + 8, extension - 8);
    }
    frame->first = offset + take_step(&from[OFFSETS]);
    offset = frame->first + frame->span;
    u32 user_bytes = 0, next = 0;
    for (u32 index = 0; index < count; index++) {
      if (!holds(&from[TIMES], 1) || !holds(&from[VALUE_LENGTHS], 1) || !holds(&from[KEY_LENGTHS], 1)) return 0;
      time += take_step(&from[TIMES]);
      if (index == 0) base = time + lead;
      u32 value = (u32)take(&from[VALUE_LENGTHS]) - 1, word = (u32)take(&from[KEY_LENGTHS]), key = (word >> 1) - 1;
      u32 headers = word & 1 ? (u32)take(&from[KEY_LENGTHS]) : 0, rest = word & 1 ? (u32)take(&from[KEY_LENGTHS]) : 0;
      if (!holds(&from[VALUES], present(value))) return 0;
      if (word && (!holds(&from[KEYS], present(key)) || !holds(&from[HEADERS], rest))) return 0;
      u32 field = (headers ? KEY_PREFIX_BYTES : 0) + present(key) + rest;
      u32 bytes = padded(header_bytes + field + present(value));
      if (bytes > (u32)(limit - out) || field > KEY_FIELD_MASK) return 0;
      Record *record = (Record *)out;
      record->value_bytes = value;
      record->key_word = headers ? headers << COUNT_SHIFT | field : key;
      record->time = (int32_t)(time - base);
      if (flags & FLAG_SPARSE) {
        if (!holds(&from[GAPS], 1)) return 0;
        next = (record->offset = next + (u32)take(&from[GAPS])) + 1;
      }
      u8 *at = out + header_bytes;
      if (headers) __builtin_memcpy(at, &key, KEY_PREFIX_BYTES), at += KEY_PREFIX_BYTES;
      if (field) at = take_bytes(&from[HEADERS], take_bytes(&from[KEYS], at, present(key)), rest);
      ((Word *)take_bytes(&from[VALUES], at, present(value)))->value = 0;
      user_bytes += field + present(value) - prefix_bytes(headers);
      out += bytes;
    }
    ((Word *)out)->value = 0;
    out += FRAME_BYTES_MIN - FRAME_HEADER_BYTES;
    frame->bytes = (u32)(out - (u8 *)frame);
    frame->time = base;
    frame->user_bytes = user_bytes;
  }
#pragma unroll
  for (int column = 0; column < COLUMNS; column++) if (from[column].at != from[column].end) return 0;
  return out == limit && start == length;
}
