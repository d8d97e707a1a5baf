/* Snappy, for the pages of a Parquet file: greedy, with one candidate for each hash of four bytes. */

#define SNAPPY_HASH_BITS 14

INLINE u32 word_at(const u8 *at) {
  u32 word;
  __builtin_memcpy(&word, at, 4);
  return word;
}

INLINE u32 hash_at(u32 at) { return word_at(input + at) * 0x1e35a7bdu >> (32 - SNAPPY_HASH_BITS); }

INLINE u8 *put_literal(u8 *out, const u8 *at, u32 length) {
  if (length == 0) return out;
  if (length <= 60) *out++ = (length - 1) << 2;
  else *out++ = 61 << 2, *out++ = length - 1, *out++ = (length - 1) >> 8;
  return put_bytes(out, at, length);
}

INLINE u8 *put_copies(u8 *out, u32 distance, u32 length) {
  for (u32 part; length > 0; length -= part) {
    part = length < 64 ? length : 64;
    if (part >= 4 && part < 12 && distance < 2048) *out++ = distance >> 8 << 5 | (part - 4) << 2 | 1, *out++ = distance;
    else *out++ = (part - 1) << 2 | 2, *out++ = distance, *out++ = distance >> 8;
  }
  return out;
}

/*
 * The input holds `length` bytes of a page from `base` on, of which `done` are compressed already. Writes the elements
 * for the others, at most 65,536, and leaves their length in `staged`.
 */
EXPORT("snappy") void snappy(u32 base, u32 done, u32 length) {
  /* Positions in the page. */
  static u32 seen[1 << SNAPPY_HASH_BITS];
  if (done == 0) __builtin_memset(seen, 0, sizeof seen);
  u8 *out = output;
  for (u32 at = done; at + 4 <= length;) {
    u32 hash = hash_at(at), from = seen[hash] - base;
    seen[hash] = base + at;
    if (from >= at || at - from > 0xffff || word_at(input + from) != word_at(input + at)) {
      /* Bytes that do not compress are passed ever faster. */
      at += 1 + (at - done) / 32;
      continue;
    }
    u32 matched = 4;
    for (u32 count = 16; count == 16 && at + matched < length; matched += count)
      count = before(wasm_i8x16_ne(wasm_v128_load(input + from + matched), wasm_v128_load(input + at + matched)));
    if (at + matched > length) matched = length - at;
    for (; at > done && from > 0 && input[at - 1] == input[from - 1]; matched++) at--, from--;
    out = put_copies(put_literal(out, input + done, at - done), at - from, matched);
    done = at += matched;
    seen[hash_at(at - 1)] = base + at - 1;
  }
  staged.bytes = put_literal(out, input + done, length - done) - output;
}
