/*
 * Whether values meet the `where` of a read, as `content-filter.ts` decides. Each field is a path in `names`, followed by
 * the values that it may have: as `JSON.stringify` writes them, but without escapes.
 */

/* Beside UNSURE. */
enum { DIFFERS = 1, MATCHES };

/* To search for more values of one field takes longer than to scan the JSON. */
#define SEARCHES_MAX 4
/* Decimals of this length are different numbers wherever their digits differ. */
#define EXACT_BYTES_MAX 15

INLINE const u8 *name_at(u32 name) { return names + (name == 0 ? 0 : name_ends[name - 1]); }
INLINE u32 name_bytes(u32 name) { return names + name_ends[name] - name_at(name); }
INLINE int is_number(const u8 *at) { return *at == '-' || is_digit(*at); }

/* Whether the bytes have the text, of two bytes or more, or a backslash, with which it may be spelt otherwise. */
INLINE int may_contain(const u8 *at, const u8 *end, const u8 *text, u32 length) {
  /* Quotes are everywhere, so two of the bytes between them are looked for. */
  u32 far = length - 2 < SLACK / 2 ? length - 2 : SLACK / 2;
  v128_t second = wasm_v128_load8_splat(text + 1), later = wasm_v128_load8_splat(text + far);
  for (; at < end; at += 16) {
    v128_t starts = wasm_v128_and(wasm_i8x16_eq(wasm_v128_load(at + 1), second),
                                  wasm_i8x16_eq(wasm_v128_load(at + far), later));
    for (u32 marks = wasm_i8x16_bitmask(wasm_v128_or(starts, equal(wasm_v128_load(at), '\\'))); marks; marks &= marks - 1) {
      const u8 *start = at + __builtin_ctz(marks);
      if (*start == '\\' || (start + length <= end && is_same(start, text, length))) return 1;
    }
  }
  return 0;
}

/* Most records that differ lack the very text of each value. A number has too many spellings for that. */
INLINE int may_match(const u8 *at, const u8 *end, u32 field) {
  u32 first = paths[field] + 1, last = paths[field + 1];
  if (last - first > SEARCHES_MAX) return 1;
  for (u32 name = first; name < last; name++)
    if (is_number(name_at(name)) || may_contain(at, end, name_at(name), name_bytes(name))) return 1;
  return 0;
}

/* Where a number ends without the zeros behind its fraction; 0 unless `JSON.stringify` would write just that. */
static const u8 *plain_number_end(const u8 *at, const u8 *end) {
  if (find(at, end, 'e') < end || find(at, end, 'E') < end) return 0;
  if (find(at, end, '.') < end) {
    while (end[-1] == '0') end--;
    end -= end[-1] == '.';
  }
  const u8 *digits = at + (*at == '-');
  int is_minus_zero = digits > at && end - digits == 1 && *digits == '0';
  int is_tiny = end - digits > 8 && is_same(digits, (const u8 *)"0.000000", 8);
  return is_minus_zero || is_tiny || end - digits > EXACT_BYTES_MAX ? 0 : end;
}

static u32 compare_field(const u8 *at, const u8 *end, u32 field) {
  if (is_number(at)) end = plain_number_end(at, end);
  else if (*at == '"' && find(at, end, '\\') < end) {
    u8 *out = put_unescaped(PUT(scratch, "\""), at + 1, end - 1);
    at = scratch, end = out ? PUT(out, "\"") : 0;
  }
  if (end == 0) return UNSURE;
  for (u32 name = paths[field] + 1; name < paths[field + 1]; name++)
    if (name_bytes(name) == (u32)(end - at) && is_same(at, name_at(name), end - at)) return MATCHES;
  return DIFFERS;
}

/* Judges the value from `at` to `end` by the first `fields` of `paths`. */
EXPORT("judge") u32 judge(u8 *at, u8 *end, u32 fields) {
  for (u32 field = 0; field < fields; field++)
    if (!may_match(at, end, field)) return DIFFERS;
  while (at < end && is_space(*at)) at++;
  if (at >= end || *at != '{') return DIFFERS;
  u32 syntax = scan(at, end, outer), count = scanned.members;
  /* A JSON view reads what is not UTF-8 with replacement characters. */
  if (syntax == INVALID) return is_utf8(at, end) ? DIFFERS : UNSURE;
  if (syntax == TOO_DEEP || count > MEMBERS) return UNSURE;
  for (u32 field = 0; field < fields; field++) {
    Member member;
    i32 found = find_field(count, name_at(paths[field]), name_bytes(paths[field]), &member);
    u32 verdict = found < 0 ? UNSURE : found ? compare_field(member.value, member.value_end, field) : DIFFERS;
    if (verdict != MATCHES) return verdict;
  }
  return MATCHES;
}

/*
 * The same for `count` records of frames, from whose `start` on the input has been copied. `value_starts` has where each
 * record begins. `value_kinds` has the bytes of its header, and gets the verdict.
 */
EXPORT("judge_records") void judge_records(u32 count, u32 start, u32 fields) {
  for (u32 row = 0; row < count; row++) {
    u8 *record = input + (value_starts[row] - start);
    i32 value_bytes = ((i32 *)record)[0], key_word = ((i32 *)record)[1];
    u8 *at = record + value_kinds[row] + (key_word < 0 ? 0 : key_word & ((1 << HEADER_COUNT_SHIFT) - 1));
    value_kinds[row] = value_bytes < 0 ? DIFFERS : judge(at, at + value_bytes, fields);
  }
}
