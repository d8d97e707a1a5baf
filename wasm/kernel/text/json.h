/* Checks JSON as `json-scanner.ts` does, and turns strings into their bytes and back. */

#define MEMBERS 1024
#define DEPTH_MAX 63

/* A member of an object, with its name between the quotes, or an element of an array. */
typedef struct {
  u8 *name, *name_end, *value, *value_end;
} Member;

enum { INVALID, VALID, TOO_DEEP };

/* Of the last scan. `members` counts those of the outermost value, of which no more than MEMBERS are noted. */
static struct {
  u32 members, has_line_break, has_lone_surrogate, has_space;
  u8 *end;
} scanned;

/* Control characters, and bytes that are not ASCII. */
INLINE v128_t unprintable(v128_t bytes) { return wasm_i8x16_lt(bytes, wasm_i8x16_splat(' ')); }

/* How many of 16 bytes come before one of those, a quote or a backslash. */
INLINE u32 plain_bytes(v128_t bytes) {
  return before(wasm_v128_or(wasm_v128_or(equal(bytes, '"'), equal(bytes, '\\')), unprintable(bytes)));
}

/* The length of a character that is not ASCII; 0 if it is not UTF-8. */
INLINE u32 utf8_bytes(const u8 *at, const u8 *end) {
  u32 first = at[0], second = at[1];
  u32 length = first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf5 ? 4 : 0;
  if (length > (u32)(end - at)) return 0;
  for (u32 index = 1; index < length; index++)
    if ((at[index] & 0xc0) != 0x80) return 0;
  int is_overlong = (first == 0xe0 && second < 0xa0) || (first == 0xf0 && second < 0x90);
  int is_no_character = (first == 0xed && second > 0x9f) || (first == 0xf4 && second > 0x8f);
  return is_overlong || is_no_character ? 0 : length;
}

static int is_utf8(const u8 *at, const u8 *end) {
  for (u32 count; at < end; at += count)
    if ((count = before(wasm_v128_load(at))) == 0 && (count = utf8_bytes(at, end)) == 0) return 0;
  return 1;
}

/* What four hexadecimal digits say; -1 if they are none. */
static i32 hex_unit(const u8 *at) {
  i32 unit = 0;
  for (const u8 *end = at + 4; at < end; at++) {
    u32 letter = (*at | 32) - 'a';
    if (!is_digit(*at) && letter > 5) return -1;
    unit = 16 * unit + (is_digit(*at) ? *at - '0' : (i32)letter + 10);
  }
  return unit;
}

/* Of the `\u` escape at `at`, or of the pair that it begins; -1 without its digits. */
static i32 code_point(const u8 *at) {
  i32 unit = hex_unit(at + 2);
  i32 low = unit >> 10 == 0xd800 >> 10 && at[6] == '\\' && at[7] == 'u' ? hex_unit(at + 8) : -1;
  return low >> 10 == 0xdc00 >> 10 ? 0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff) : unit;
}

INLINE int is_surrogate(i32 point) { return point >> 11 == 0xd800 >> 11; }

/* What a backslash makes of the letter; 0 if nothing. */
INLINE u32 unescaped(u32 letter) {
  static const u8 bytes[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
  return bytes[letter];
}

INLINE int is_space(u32 byte) { return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n'; }

INLINE u8 *after_space(u8 *at) {
  for (; __builtin_expect(*at <= ' ', 0) && is_space(*at); at++)
    scanned.has_space = 1, scanned.has_line_break |= *at == '\r' || *at == '\n';
  return at;
}

INLINE u8 *after_digits(u8 *at) {
  if (!is_digit(*at)) return 0;
  while (is_digit(*++at)) continue;
  return at;
}

/*
 * For a string that holds JSON, and so is full of \". Returns a bit for the backslash of each of these among 16 bytes,
 * and sets `*count` to how many come before any other backslash or quote.
 */
INLINE u32 escaped_quotes(v128_t bytes, u32 *count) {
  u32 backslashes = wasm_i8x16_bitmask(equal(bytes, '\\')), quotes = wasm_i8x16_bitmask(equal(bytes, '"'));
  u32 pairs = backslashes & quotes >> 1;
  *count = __builtin_ctz((backslashes & ~pairs) | (quotes & ~(pairs << 1)) | 0x10000);
  return pairs & ((1 << *count) - 1);
}

/* By a bit for each of eight bytes: the lanes without the marked ones, and with lane 8 in front of each of those. */
static u8 without_marked[256][8], with_escapes[256][16];
/* One more than the value of each digit of base64. */
static u8 base64_values[256];
static const char BASE64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* Called once. */
EXPORT("start") void start(void) {
  for (u32 value = 0; value < 64; value++) base64_values[(u8)BASE64[value]] = value + 1;
  for (u32 marks = 0; marks < 256; marks++)
    for (u32 lane = 0, kept = 0, written = 0; lane < 8; with_escapes[marks][written++] = lane++) {
      if (marks >> lane & 1) with_escapes[marks][written++] = 8;
      else without_marked[marks][kept++] = lane;
    }
}

INLINE u8 *put_unmarked(u8 *out, const u8 *at, u32 marks) {
  wasm_v128_store(out, wasm_i8x16_swizzle(wasm_v128_load(at), wasm_v128_load64_zero(without_marked[marks])));
  return out + 8 - __builtin_popcount(marks);
}

INLINE u8 *put_escaped(u8 *out, const u8 *at, u32 marks) {
  v128_t bytes = wasm_i8x16_replace_lane(wasm_v128_load64_zero(at), 8, '\\');
  wasm_v128_store(out, wasm_i8x16_swizzle(bytes, wasm_v128_load(with_escapes[marks])));
  return out + 8 + __builtin_popcount(marks);
}

INLINE u8 *after_string(u8 *at, const u8 *end) {
  for (at++;;) {
    u32 count = plain_bytes(wasm_v128_load(at));
    at += count;
    if (count == 16) continue;
    if (*at == '"') return at + 1;
    if (*at != '\\') count = utf8_bytes(at, end);
    else if (at[1] == '"') {
      v128_t bytes = wasm_v128_load(at);
      escaped_quotes(bytes, &count);
      if (before(unprintable(bytes)) < count) count = before(unprintable(bytes));
    } else if (at[1] != 'u') count = unescaped(at[1]) ? 2 : 0;
    else {
      i32 point = code_point(at);
      scanned.has_lone_surrogate |= is_surrogate(point);
      count = point < 0 ? 0 : point > 0xffff ? 12 : 6;
    }
    if (count == 0) return 0;
    at += count;
  }
}

/* Of a number, `true`, `false` or `null`. */
INLINE u8 *after_scalar(u8 *at) {
  if (*at > '9') {
    if (is_same(at, (const u8 *)"true", 4) || is_same(at, (const u8 *)"null", 4)) return at + 4;
    return is_same(at, (const u8 *)"false", 5) ? at + 5 : 0;
  }
  at += *at == '-';
  at = *at == '0' ? at + 1 : after_digits(at);
  if (at && *at == '.') at = after_digits(at + 1);
  return at && (*at | 32) == 'e' ? after_digits(at + 1 + (at[1] == '+' || at[1] == '-')) : at;
}

/* The byte at `end` is 0, which ends every token. `is_prefix`: anything may follow the value, from `scanned.end` on. */
INLINE u32 scan_ended(u8 *at, const u8 *end, Member *members, int is_prefix) {
  /* A bit for each open value: whether it is an object. */
  u64 objects = 0;
  u32 depth = 0, count = 0;
  Member *member = members;
  for (at = after_space(at);;) {
    if (depth == 1) member = &members[count++ % MEMBERS];
    if (objects & 1) {
      u8 *name = at + 1;
      if (*at != '"' || (at = after_string(at, end)) == 0) return INVALID;
      if (depth == 1) member->name = name, member->name_end = at - 1;
      if (*(at = after_space(at)) != ':') return INVALID;
      at = after_space(at + 1);
    }
    if (depth == 1) member->value = at;
    u32 first = *at;
    if (first == '"') at = after_string(at, end);
    else if (first != '{' && first != '[') at = after_scalar(at);
    else if (*(at = after_space(at + 1)) == first + 2) at++;
    else {
      if (++depth > DEPTH_MAX) return TOO_DEEP;
      objects = objects << 1 | (first == '{');
      continue;
    }
    if (at == 0) return INVALID;
    /* A value has ended, and with it maybe those around it. */
    for (;; depth--, objects >>= 1, at++) {
      if (depth == 1) member->value_end = at;
      if (depth == 0 && is_prefix) return scanned.end = at, VALID;
      at = after_space(at);
      if (depth == 0 || *at != (objects & 1 ? '}' : ']')) break;
    }
    scanned.members = count;
    if (depth == 0) return at == end ? VALID : INVALID;
    if (*at != ',') return INVALID;
    at = after_space(at + 1);
  }
}

/* Whether the bytes are one JSON value in UTF-8. */
static u32 scan(u8 *at, u8 *end, Member *members) {
  u8 behind = *end;
  *end = 0;
  scanned.has_line_break = scanned.has_lone_surrogate = 0;
  u32 verdict = scan_ended(at, end, members, 0);
  *end = behind;
  return verdict;
}

/* The number of members of the value, which are then in `members`; -1 if it is invalid or has too many. */
static i32 members_of(u8 *at, u8 *end, Member *members) {
  return scan(at, end, members) == VALID && scanned.members <= MEMBERS ? (i32)scanned.members : -1;
}

/* Writes what the inside of a string that was scanned says. Returns 0 at a lone surrogate. */
static u8 *put_unescaped(u8 *out, const u8 *at, const u8 *end) {
  for (;;) {
    /* The closing quote stops it at the latest. */
    u32 count, pairs = escaped_quotes(wasm_v128_load(at), &count);
    put_unmarked(put_unmarked(out, at, pairs & 0xff), at + 8, pairs >> 8);
    at += count, out += count - __builtin_popcount(pairs);
    if (at == end) return out;
    if (count == 16) continue;
    if (at[1] != 'u') {
      *out++ = unescaped(at[1]), at += 2;
      continue;
    }
    i32 point = code_point(at), more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    if (is_surrogate(point)) return 0;
    *out++ = more == 0 ? point : 0xff80 >> more | point >> 6 * more;
    while (more-- > 0) *out++ = 0x80 | (point >> 6 * more & 0x3f);
    at += point > 0xffff ? 12 : 6;
  }
}

/* As `JSON.stringify`. Returns 0 if the bytes are not UTF-8. */
INLINE u8 *put_string(u8 *out, const u8 *at, const u8 *end) {
  for (*out++ = '"'; at < end;) {
    v128_t bytes = wasm_v128_load(at);
    u32 count = before(unprintable(bytes));
    if (count > (u32)(end - at)) count = end - at;
    u32 marks = wasm_i8x16_bitmask(wasm_v128_or(equal(bytes, '"'), equal(bytes, '\\'))) & ((1 << count) - 1);
    if (marks == 0) wasm_v128_store(out, bytes);
    else put_escaped(put_escaped(out, at, marks & 0xff), at + 8, marks >> 8);
    at += count, out += count + __builtin_popcount(marks);
    if (count == 16 || at == end) continue;
    u32 byte = *at;
    count = 1;
    if (byte >= 0x80) {
      if ((count = utf8_bytes(at, end)) == 0) return 0;
      __builtin_memcpy(out, at, 4), out += count;
    } else if (byte >= '\b' && byte <= '\r' && byte != '\v') *out++ = '\\', *out++ = "btn.fr"[byte - '\b'];
    else out = PUT(out, "\\u00"), *out++ = '0' + (byte >> 4), *out++ = "0123456789abcdef"[byte & 15];
    at += count;
  }
  return PUT(out, "\"");
}

/* As a string. */
static u8 *put_base64(u8 *out, const u8 *at, i32 length) {
  for (*out++ = '"'; length > 0; length -= 3, at += 3, out += 4) {
    u32 word = at[0] << 16 | (length > 1 ? at[1] << 8 : 0) | (length > 2 ? at[2] : 0);
    out[0] = BASE64[word >> 18], out[1] = BASE64[word >> 12 & 63];
    out[2] = length > 1 ? BASE64[word >> 6 & 63] : '=', out[3] = length > 2 ? BASE64[word & 63] : '=';
  }
  return PUT(out, "\"");
}

/* Writes the bytes that padded base64 stands for. Returns 0 for any other text. */
static u8 *put_decoded(u8 *out, const u8 *at, const u8 *end) {
  const u8 *digits = base64_values;
  if ((end - at) % 4 != 0) return 0;
  for (; at < end; at += 4) {
    u32 padding = at + 4 < end || at[3] != '=' ? 0 : at[2] == '=' ? 2 : 1;
    i32 first = digits[at[0]] - 1, second = digits[at[1]] - 1;
    i32 third = padding > 1 ? 0 : digits[at[2]] - 1, fourth = padding > 0 ? 0 : digits[at[3]] - 1;
    if ((first | second | third | fourth) < 0) return 0;
    u32 word = first << 18 | second << 12 | third << 6 | fourth;
    out[0] = word >> 16, out[1] = word >> 8, out[2] = word;
    out += 3 - padding;
  }
  return out;
}
