/*
 * Whether values pass the tests of a read's `where` and `contains`, as `content-filter.ts` decides.
 *
 * `kernel-filter.ts` writes the tests to `paths`, and their paths and operands to `names`. Each name is a tag of one
 * byte, and then its text in quotes but without escapes.
 * - The tag of a path is the length of its last part, or 0 if the kernel must not search for that part.
 * - The tag of an operand has its type and the orders that it accepts. A number is in `times`, and its text has its
 *   digits if it is an integer.
 */

/* The verdicts beside UNSURE. */
enum { DIFFERS = 1, MATCHES };
/* The kinds of tests and the orders, as in `conditions.ts`. Tests of the kind ANYWHERE come first. */
enum { ANYWHERE, EQUALS, WITHIN, CONTAINS, EXISTS };
enum { BELOW = 1, SAME = 2, ABOVE = 4 };
enum { STRING = 0, NUMBER = 8, LITERAL = 16, TYPE_BITS = NUMBER | LITERAL };

/* The names from `first_path` to `first_operand` are its paths, and those from there to `end` its operands. */
typedef struct {
  uint16_t kind, is_negated;
  u32 first_path, first_operand, end;
} Test;

#define TESTS ((const Test *)paths)

/* To search for more strings of one field takes longer than to search for its name. */
#define SEARCHES_MAX 4
/* So much of a wanted string is enough to rule out most records. */
#define SEARCHED_BYTES_MAX 64
/* `number_of` reads a decimal of this length as `JSON.parse` does. */
#define EXACT_BYTES_MAX 15
/* Up to this length, the relative error of `number_of` stays below NEARNESS. */
#define NEAR_BYTES_MAX 40
#define NEARNESS 1e-13
/* As in `field-search.ts`. */
#define INDEX_DIGITS_MAX 9

/* Set by whatever meets a value that it cannot compare for certain. */
static int has_doubt;

INLINE const u8 *name_at(u32 name) { return names + (name == 0 ? 0 : name_ends[name - 1]); }
INLINE u32 tag_of(u32 name) { return *name_at(name); }
INLINE const u8 *text_at(u32 name) { return name_at(name) + 2; }
INLINE u32 text_bytes(u32 name) { return names + name_ends[name] - 1 - text_at(name); }

/* Searching bytes for a text. */

INLINE int begins_with(const u8 *at, const u8 *end, const u8 *text, u32 length) {
  return length <= (u32)(end - at) && is_same(at, text, length);
}

/* The first place where the text, which is not empty, begins, or with `or_escape` a backslash stands; or `end`. */
INLINE const u8 *next_mark(const u8 *at, const u8 *end, const u8 *text, u32 length, int or_escape) {
  /* Two of its bytes are looked for at once. Quotes are everywhere, so those at its ends are left out. */
  u32 near = length > 2 && *text == '"', far = length - 1 - (length > 2 && text[length - 1] == '"');
  if (far > SLACK / 2) far = SLACK / 2;
  v128_t near_byte = wasm_v128_load8_splat(text + near), far_byte = wasm_v128_load8_splat(text + far);
  for (; at < end; at += 16) {
    v128_t starts = wasm_v128_and(wasm_i8x16_eq(wasm_v128_load(at + near), near_byte),
                                  wasm_i8x16_eq(wasm_v128_load(at + far), far_byte));
    if (or_escape) starts = wasm_v128_or(starts, equal(wasm_v128_load(at), '\\'));
    for (u32 marks = wasm_i8x16_bitmask(starts); marks; marks &= marks - 1) {
      const u8 *start = at + __builtin_ctz(marks);
      if (start >= end) return end;
      if ((or_escape && *start == '\\') || begins_with(start, end, text, length)) return start;
    }
  }
  return end;
}

static int has_bytes(const u8 *at, const u8 *end, const u8 *text, u32 length) {
  return length == 0 || next_mark(at, end, text, length, 0) < end;
}

/* Whether the backslash may begin the escape of a character of the text. */
INLINE int may_spell(const u8 *backslash, const u8 *text, u32 length) {
  return backslash[1] == 'u' || find(text, text + length, unescaped(backslash[1])) < text + length;
}

/* Decodes the escapes of JSON in any bytes, and keeps every other backslash. The byte at `end` is 0. */
static u8 *put_without_escapes(u8 *out, const u8 *at, const u8 *end) {
  for (;;) {
    const u8 *backslash = find(at, end, '\\');
    out = put_bytes(out, at, backslash - at), at = backslash;
    if (at == end) return out;
    i32 point = at[1] == 'u' ? code_point(at) : unescaped(at[1]) ? (i32)unescaped(at[1]) : -1;
    if (point < 0) {
      *out++ = *at++;
      continue;
    }
    /* An unpaired surrogate becomes bytes that are not UTF-8, so no text has them. */
    i32 more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    *out++ = more == 0 ? point : 0xff80 >> more | point >> 6 * more;
    while (more-- > 0) *out++ = 0x80 | (point >> 6 * more & 0x3f);
    at += at[1] != 'u' ? 2 : point > 0xffff ? 12 : 6;
  }
}

/* Whether the value has the text as it is stored, or once its escapes are decoded. The byte at `end` is 0. */
static int has_text(const u8 *at, const u8 *end, const u8 *text, u32 length) {
  if (length == 0) return 1;
  for (const u8 *mark = at; (mark = next_mark(mark, end, text, length, 1)) < end; mark++) {
    if (begins_with(mark, end, text, length)) return 1;
    if (!may_spell(mark, text, length)) continue;
    return has_bytes(mark, end, text, length) ||
           has_bytes(scratch, put_without_escapes(scratch, at, end), text, length);
  }
  return 0;
}

/* Comparing one value with the operands of a test. */

/* Returns NaN unless the bytes are a decimal. The scanner takes those with an exponent. */
INLINE double number_of(const u8 *at, const u8 *end) {
  int is_negative = at < end && *at == '-';
  const u8 *first = at += is_negative;
  double value = 0, scale = 0;
  for (; at < end; at++) {
    if (is_digit(*at)) value = 10 * value + (*at - '0'), scale *= 10;
    else if (*at == '.' && scale == 0 && at > first && at + 1 < end) scale = 1;
    else break;
  }
  if (at == first) return __builtin_nan("");
  has_doubt |= at < end ? (*at | 32) == 'e' : end - first > NEAR_BYTES_MAX;
  if (scale > 0) value /= scale;
  return at < end ? __builtin_nan("") : is_negative ? -value : value;
}

static u32 text_order(const u8 *at, const u8 *end, u32 name) {
  const u8 *text = text_at(name), *text_end = text + text_bytes(name);
  while (at < end && text < text_end && *at == *text) at++, text++;
  if (at == end || text == text_end) return at < end ? ABOVE : text < text_end ? BELOW : SAME;
  /* Among the characters from U+E000 on, JavaScript's order is not that of UTF-8. */
  has_doubt |= *at >= 0xee && *text >= 0xee;
  return *at < *text ? BELOW : ABOVE;
}

/* `value` is what `number_of` made of the bytes. Two long integers that lie close are compared by their digits. */
INLINE u32 number_order(double value, const u8 *at, const u8 *end, u32 name) {
  double wanted = times[name];
  u32 bytes = end - at;
  int is_close = bytes > EXACT_BYTES_MAX && __builtin_fabs(value - wanted) <= __builtin_fabs(value) * NEARNESS;
  if (!is_close) return value < wanted ? BELOW : value > wanted ? ABOVE : value == wanted ? SAME : 0;
  has_doubt |= text_bytes(name) == 0 || at[*at == '-'] == '0' || find(at, end, '.') < end;
  u32 order = bytes < text_bytes(name) ? BELOW : bytes > text_bytes(name) ? ABOVE : text_order(at, end, name);
  return *at == '-' && order != SAME ? order ^ (BELOW | ABOVE) : order;
}

/* Whether a valid string, number or literal fits the operands of the test. */
static int fits(const Test *test, const u8 *at, const u8 *end) {
  u32 type = *at == '"' ? STRING : *at > '9' ? LITERAL : NUMBER, first = test->first_operand;
  if (type == STRING) at++, end--;
  if (type == STRING && find(at, end, '\\') < end) {
    if ((end = put_unescaped(scratch, at, end)) == 0) return has_doubt = 1;
    at = scratch;
  }
  if (test->kind == CONTAINS) return type == STRING && has_bytes(at, end, text_at(first), text_bytes(first));
  int is_within = test->kind == WITHIN;
  double value = type == NUMBER || is_within ? number_of(at, end) : __builtin_nan("");
  for (u32 name = first; name < test->end; name++) {
    u32 tag = tag_of(name), order = 0;
    if ((tag & TYPE_BITS) == NUMBER) order = number_order(value, at, end, name);
    else if ((tag & TYPE_BITS) == type && (is_within || text_bytes(name) == (u32)(end - at)))
      order = text_order(at, end, name);
    /* One equal operand decides for the value, and one bound that it misses decides against it. */
    if (((order & tag) != 0) != is_within) return !is_within;
  }
  return is_within;
}

/* Following a path through valid JSON, as `field-search.ts` does. A `length` of -1 means that the path has ended. */

static int leads(const Test *test, const u8 *path, i32 length, u8 *at, u8 *end);

static u8 *after_value(u8 *at, const u8 *end) {
  if (*at != '"' && *at != '{' && *at != '[') return after_scalar(at);
  for (u32 depth = 0;;) {
    if (*at == '"') at = after_string(at, end);
    else depth += (*at == '{' || *at == '[') - (*at == '}' || *at == ']'), at++;
    if (depth == 0) return at;
  }
}

/* `hits` has a bit for each level, which is set if the name that ends there has led to a fitting value. */
INLINE u32 with_member(u32 hits, const Test *test, const u8 *path, i32 length, const Member *member) {
  i32 matched = matched_bytes(member, path, length);
  if (matched < 0) return hits;
  u32 bit = 1;
  for (i32 index = 0; index < matched; index++) bit <<= path[index] == '.';
  return leads(test, path + matched + 1, length - matched - 1, member->value, member->value_end) ? hits | bit
                                                                                                 : hits & ~bit;
}

INLINE int leads_in_object(const Test *test, const u8 *path, i32 length, u8 *at, u8 *end) {
  u32 hits = 0;
  /* `at` is the opening brace, a comma or the closing brace. */
  while (*at != '}' && *(at = after_space(at + 1)) == '"') {
    Member member = {.name = at + 1, .name_end = after_string(at, end) - 1};
    member.value = after_space(after_space(member.name_end + 1) + 1);
    member.value_end = after_value(member.value, end);
    hits = with_member(hits, test, path, length, &member);
    at = after_space(member.value_end);
  }
  return hits != 0;
}

INLINE int leads_in_array(const Test *test, const u8 *path, i32 length, u8 *at, u8 *end) {
  i32 digits = length < 0 ? 0 : find(path, path + length, '.') - path;
  int may_be_index = digits > 0 && digits <= INDEX_DIGITS_MAX && (*path != '0' || digits == 1);
  i64 wanted = may_be_index ? natural_of(path, path + digits) : -1, index = 0;
  for (at++; at < end; at++) {
    if (*at <= ' ' || *at == ',' || *at == ']' || (wanted < 0 && *at == '[')) continue;
    u8 *element_end = after_value(at, end);
    if (index++ == wanted) return leads(test, path + digits + 1, length - digits - 1, at, element_end);
    if (wanted < 0 && leads(test, path, length, at, element_end)) return 1;
    at = element_end;
  }
  return 0;
}

/* Whether the path leads from the value to one that fits. It calls itself at most twice for each level of the path. */
static int leads(const Test *test, const u8 *path, i32 length, u8 *at, u8 *end) {
  if (length < 0 && test->kind == EXISTS) return 1;
  if (*at == '[') return leads_in_array(test, path, length, at, end);
  if (*at == '{') return length >= 0 && leads_in_object(test, path, length, at, end);
  return length < 0 && fits(test, at, end);
}

/* Whether the object, whose `count` members are in `outer`, meets the test. */
INLINE int meets(const Test *test, u32 count) {
  for (u32 path = test->first_path; path < test->first_operand; path++) {
    u32 hits = 0;
    for (const Member *member = outer; member < outer + count; member++)
      hits = with_member(hits, test, text_at(path), text_bytes(path), member);
    if (hits != 0) return 1;
  }
  return 0;
}

/* Ruling a value out by a search, which takes far less time than to check its syntax. The byte at `end` is 0. */

/* Whether, at any depth, a name that ends as the path does may have a fitting value. */
INLINE int may_have_member(const Test *test, u32 path, u8 *at, u8 *end) {
  u32 length = tag_of(path);
  if (length == 0) return 1;
  const u8 *name = text_at(path) + text_bytes(path) - length;
  for (; (at = (u8 *)next_mark(at, end, name, length + 1, 1)) < end; at++) {
    if (*at == '\\' && may_spell(at, name, length)) return 1;
    if (*at != *name || !begins_with(at, end, name, length + 1)) continue;
    u8 *value = after_space(at + length + 1);
    if (*value != ':') continue;
    value = after_space(value + 1);
    if (*value == '[' || test->kind == EXISTS) return 1;
    u8 *value_end = *value == '"' ? after_string(value, end) : after_scalar(value);
    /* A string that is not UTF-8 is the scanner's. */
    if (value_end == 0 ? *value == '"' : fits(test, value, value_end)) return 1;
  }
  return 0;
}

INLINE int wants_few_strings(const Test *test) {
  int is_so = test->kind == EQUALS && test->end - test->first_operand <= SEARCHES_MAX;
  for (u32 name = test->first_operand; is_so && name < test->end; name++) is_so = (tag_of(name) & TYPE_BITS) == STRING;
  return is_so;
}

INLINE int may_meet(const Test *test, u8 *at, u8 *end) {
  u32 first = test->first_operand;
  if (test->kind == CONTAINS) return has_text(at, end, text_at(first), text_bytes(first));
  if (wants_few_strings(test)) {
    for (u32 name = first; name < test->end; name++) {
      u32 with_quotes = text_bytes(name) + 2;
      if (has_text(at, end, text_at(name) - 1, with_quotes < SEARCHED_BYTES_MAX ? with_quotes : SEARCHED_BYTES_MAX))
        return 1;
    }
    return 0;
  }
  for (u32 path = test->first_path; path < first; path++)
    if (may_have_member(test, path, at, end)) return 1;
  return 0;
}

/* Judging values. */

/* The byte at `end` is 0. */
INLINE u32 judge_ended(u8 *at, u8 *end, const Test *first, const Test *last) {
  for (; first < last && first->kind == ANYWHERE; first++)
    if (!has_text(at, end, text_at(first->first_operand), text_bytes(first->first_operand))) return DIFFERS;
  if (first == last) return MATCHES;
  has_doubt = 0;
  for (const Test *test = first; test < last; test++)
    if (!test->is_negated && !may_meet(test, at, end)) return has_doubt ? UNSURE : DIFFERS;
  if (*(at = after_space(at)) != '{') return DIFFERS;
  u32 syntax = scan(at, end, outer), count = scanned.members;
  /* A JSON view reads what is not UTF-8 with replacement characters. */
  if (syntax == INVALID) return is_utf8(at, end) ? DIFFERS : UNSURE;
  if (syntax == TOO_DEEP || count > MEMBERS) return UNSURE;
  has_doubt = 0;
  for (const Test *test = first; test < last; test++)
    if (meets(test, count) == test->is_negated) return has_doubt ? UNSURE : DIFFERS;
  return has_doubt ? UNSURE : MATCHES;
}

/* Judges the value from `at` to `end` by the first `tests` of `paths`. */
EXPORT("judge") u32 judge(u8 *at, u8 *end, u32 tests) {
  u8 behind = *end;
  *end = 0;
  u32 verdict = judge_ended(at, end, TESTS, TESTS + tests);
  *end = behind;
  return verdict;
}

/* Where the value of a row of `judge_records` begins. `*bytes` gets its length, which is -1 for a tombstone. */
INLINE u8 *value_of_row(u32 row, u32 start, i32 *bytes) {
  u8 *record = input + (value_starts[row] - start);
  i32 key_word = ((i32 *)record)[1];
  *bytes = ((i32 *)record)[0];
  return record + value_kinds[row] + (key_word < 0 ? 0 : key_word & ((1 << HEADER_COUNT_SHIFT) - 1));
}

/*
 * The same for `count` records of frames, from whose `start` on the input has been copied. `value_starts` has where
 * each record begins. `value_kinds` has the bytes of its header, and gets the verdict. The first text of `contains` is
 * searched for in one pass over all records, and only those in which it may stand are looked at.
 */
EXPORT("judge_records") void judge_records(u32 count, u32 start, u32 tests) {
  u32 length = TESTS->kind == ANYWHERE ? text_bytes(0) : 0;
  i32 bytes;
  const u8 *mark = 0, *end = value_of_row(count - 1, start, &bytes);
  if (bytes > 0) end += bytes;
  for (u32 row = 0; row < count; row++) {
    u8 *at = value_of_row(row, start, &bytes);
    if (length > 0 && mark < at) mark = next_mark(at, end, text_at(0), length, 1);
    value_kinds[row] = bytes < 0 || (length > 0 && mark >= at + bytes) ? DIFFERS : judge(at, at + bytes, tests);
  }
}
