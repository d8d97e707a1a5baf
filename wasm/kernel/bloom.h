/*
 * Builds the Bloom filter of a chunk: see "Bloom filters" in docs/internals/formats/segment.md. It is a part of
 * `columns.c`, and reads `frames`. It keeps the terms in the first half of `columns`, and works in the second half.
 */
#include "xxh64.h"

/* As in src/codec/bloom-filter.ts. */
#define STRING_BYTES_MAX 64
enum { STRING_SEED, KEY_SEED, KEYLESS_SEED };
#define PROBE_FACTOR 0x9e3779b9u

#define WORK_AT (BYTES_MAX / 2)
#define SLOTS_MAX (WORK_AT / 4)
#define EACH_BYTE 0x0101010101010101ull

/* The distinct terms so far, and a hash table that finds them. A term is odd, so 0 marks a free slot. */
typedef struct {
  u32 *list, *slots;
  u32 count, most, shift;
} Terms;

static inline void add_term(Terms *terms, const u8 *at, u32 length, u32 seed) {
  if (terms->count == terms->most) return;
  u32 term = (u32)xxh64(at, length, seed) | 1, slot = term >> terms->shift;
  for (; terms->slots[slot] != 0; slot = (slot + 1) & (~0u >> terms->shift))
    if (terms->slots[slot] == term) return;
  terms->list[terms->count++] = terms->slots[slot] = term;
}

/* Returns the first quote or backslash from `at` on. If there is none before `end`, the result is `end` or more. */
static inline const u8 *next_mark(const u8 *at, const u8 *end) {
  for (; at < end; at += 8) {
    u64 word = load64(at), quotes = word ^ EACH_BYTE * '"', backslashes = word ^ EACH_BYTE * '\\';
    /* The lowest bit that is set lies in the first byte that XOR has made zero. */
    u64 marks = (((quotes - EACH_BYTE) & ~quotes) | ((backslashes - EACH_BYTE) & ~backslashes)) & EACH_BYTE * 128;
    if (marks) return at + (__builtin_ctzll(marks) >> 3);
  }
  return at;
}

/* Returns the value of four hexadecimal digits. */
static u32 unit_at(const u8 *at) {
  u32 unit = 0;
  for (int index = 0; index < 4; index++) unit = unit << 4 | (((at[index] & 15) + (at[index] >> 6) * 9) & 15);
  return unit;
}

/* Adds a string that has escapes, as the UTF-8 that it stands for. */
static __attribute__((noinline)) void add_escaped(Terms *terms, const u8 *at, const u8 *end) {
  u8 text[STRING_BYTES_MAX + 4];
  u32 length = 0;
  while (at < end && length <= STRING_BYTES_MAX) {
    u32 code = *at++;
    if (code != '\\') {
      text[length++] = (u8)code;
    } else if ((code = *at++) != 'u') {
      text[length++] =
          code == 'b' ? 8 : code == 't' ? 9 : code == 'n' ? 10 : code == 'f' ? 12 : code == 'r' ? 13 : code;
    } else {
      code = unit_at(at);
      at += 4;
      if (code >> 10 == 0xd800 >> 10 && at[0] == '\\' && at[1] == 'u' && unit_at(at + 2) >> 10 == 0xdc00 >> 10) {
        code = 0x10000 + ((code & 1023) << 10) + (unit_at(at + 2) & 1023);
        at += 6;
      }
      int more = (code > 0x7f) + (code > 0x7ff) + (code > 0xffff);
      text[length++] = (u8)(more ? (0xff80 >> more) | code >> 6 * more : code);
      while (more--) text[length++] = 128 | (code >> 6 * more & 63);
    }
  }
  if (length <= STRING_BYTES_MAX) add_term(terms, text, length, STRING_SEED);
}

/*
 * Adds the short strings of a JSON object or array, apart from the names of members. It checks no syntax: a value that
 * is no JSON matches no condition, so its terms only cost room.
 */
static inline void add_strings(Terms *terms, const u8 *at, const u8 *end) {
  while (at < end && *at <= ' ') at++;
  if (at == end || (*at != '{' && *at != '[')) return;
  while ((at = next_mark(at, end)) < end) {
    const u8 *start = ++at;
    int has_escapes = 0;
    for (; (at = next_mark(at, end)) < end && *at == '\\'; at += 2) has_escapes = 1;
    if (at >= end) return;
    const u8 *stop = at++;
    if (*at == ':') continue;
    if (has_escapes) add_escaped(terms, start, stop);
    else if (stop - start <= STRING_BYTES_MAX) add_term(terms, start, (u32)(stop - start), STRING_SEED);
  }
}

/* Returns whether the frame is well formed, as far as that matters here. */
static inline int add_frame(Terms *terms, const Frame *frame) {
  const u8 *at = (const u8 *)frame + FRAME_HEADER_BYTES + frame->extension_bytes;
  const u8 *end = (const u8 *)frame + frame->bytes;
  u32 header_bytes = record_header_bytes(frame->flags);
  int has_keyless = 0;
  for (u32 index = 0; index < frame->count; index++) {
    if (end - at < (int32_t)header_bytes) return 0;
    const Record *record = (const Record *)at;
    const u8 *content = at + header_bytes;
    u32 word = present(record->key_word), field = word & KEY_FIELD_MASK, value = present(record->value_bytes);
    u32 room = (u32)(end - content), prefix = word >> COUNT_SHIFT ? KEY_PREFIX_BYTES : 0;
    u32 key = prefix ? load32(content) : record->key_word;
    if (field > room || value > room - field || field < prefix || present(key) > field - prefix) return 0;
    if (key == ABSENT) has_keyless = 1;
    else add_term(terms, content + prefix, key, KEY_SEED);
    add_strings(terms, content + field, content + field + value);
    at += padded(header_bytes + field + value);
  }
  if (has_keyless) add_term(terms, at, 0, KEYLESS_SEED);
  return 1;
}

/*
 * Writes the distinct terms of `length` bytes of `frames` to the start of `columns`, and returns their number. Returns
 * 0 if the frames are malformed, or have too many terms for the table.
 */
__attribute__((export_name("find_terms"))) u32 find_terms(u32 length) {
  if (length > BYTES_MAX) return 0;
  Terms terms = {.list = (u32 *)columns, .slots = (u32 *)(columns + WORK_AT), .shift = 24};
  u32 slots = 256;
  for (; slots < SLOTS_MAX && slots < length / 4; slots *= 2) terms.shift--;
  terms.most = slots / 4 * 3;
  __builtin_memset(terms.slots, 0, 4 * slots);
  for (u32 at = 0; at < length;) {
    const Frame *frame = (const Frame *)(frames + at);
    if (frame->bytes > length - at || frame->bytes < FRAME_BYTES_MIN || !add_frame(&terms, frame)) return 0;
    at += frame->bytes;
  }
  return terms.count == terms.most ? 0 : terms.count;
}

/* Sets `probes` bits for each of the `count` terms that `find_terms` has left. Returns where these `bytes` lie. */
__attribute__((export_name("fill_bloom"))) u8 *fill_bloom(u32 count, u32 bytes, u32 probes) {
  u8 *bits = __builtin_memset(columns + WORK_AT, 0, bytes);
  for (u32 index = 0; index < count; index++) {
    u32 hash = ((u32 *)columns)[index];
    for (u32 probe = 0; probe < probes; probe++, hash *= PROBE_FACTOR) {
      u32 bit = (u32)((u64)hash * (8 * bytes) >> 32);
      bits[bit >> 3] |= 1 << (bit & 7);
    }
  }
  return bits;
}
