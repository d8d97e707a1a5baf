/* Records as lines: as `record-lines.ts`, `request-lines.ts` and the export's `ndjson.ts` write them. */

enum { READ, REQUEST, EXPORTED };
/* What a value is to an export. RESPACED is JSON with line breaks or with space around it. */
enum { NOTHING, TEXT, BINARY, JSON, RESPACED, ODD };

/* A record to write. Its headers lie behind its key. */
typedef struct {
  double offset, timestamp;
  i32 key_at, key_bytes, value_at, value_bytes, headers;
} Row;

INLINE Row row_at(u32 row) {
  return (Row){offsets[row], times[row], key_starts[row], key_lengths[row], value_starts[row], value_lengths[row],
               header_counts[row]};
}

/* As null, a string or {"base64":...}. A request has no strings. */
static u8 *put_shown(u8 *out, const u8 *at, i32 length, u32 form) {
  if (length < 0) return PUT(out, "null");
  u8 *end = form == READ ? put_string(out, at, at + length) : 0;
  if (end) return end;
  end = put_base64(PUT(out, "{\"base64\":"), at, length);
  return PUT(end, "}");
}

/* As a column of text, and one of base64 for what is not. */
static u8 *put_columns(u8 *out, const u8 *at, i32 length, int is_key) {
  u8 *text = length < 0 ? 0 : put_string(out, at, at + length);
  out = text ? text : PUT(out, "null");
  out = is_key ? PUT(out, ",\"key_base64\":") : PUT(out, ",\"value_base64\":");
  return text || length < 0 ? PUT(out, "null") : put_base64(out, at, length);
}

/* Ends the record's object with its headers. Returns 0 if a name is not UTF-8. */
static u8 *put_headers(u8 *out, const Row *row, u32 form) {
  if (row->headers == 0 && form != EXPORTED) return PUT(out, "}");
  out = PUT(out, ",\"headers\":[");
  const u8 *at = input + row->key_at + (row->key_bytes < 0 ? 0 : row->key_bytes);
  for (i32 index = 0; index < row->headers; index++) {
    u32 first = at[0], second = at[1] | at[2] << 8;
    const u8 *name = at + HEADER_PREFIX_BYTES, *value = name + (first ? first : second);
    i32 bytes = first ? (i32)second : -1;
    if (index > 0) *out++ = ',';
    if ((out = put_string(form == EXPORTED ? PUT(out, "{\"name\":") : PUT(out, "["), name, value)) == 0) return 0;
    if (form == EXPORTED) out = put_columns(PUT(out, ",\"value\":"), value, bytes, 0), *out++ = '}';
    else out = put_shown(PUT(out, ","), value, bytes, form), *out++ = ']';
    at = name + first + second;
  }
  return PUT(out, "]}");
}

static u8 *put_read(u8 *out, const Row *row) {
  out = put_integer(PUT(out, "{\"offset\":"), row->offset);
  out = put_integer(PUT(out, ",\"timestamp\":"), row->timestamp);
  out = put_shown(PUT(out, ",\"key\":"), input + row->key_at, row->key_bytes, READ);
  out = put_shown(PUT(out, ",\"value\":"), input + row->value_at, row->value_bytes, READ);
  return put_headers(out, row, READ);
}

static u8 *put_request(u8 *out, const Row *row) {
  out = put_shown(PUT(out, "{\"value\":"), input + row->value_at, row->value_bytes, REQUEST);
  out = put_shown(PUT(out, ",\"key\":"), input + row->key_at, row->key_bytes, REQUEST);
  if (row->timestamp == row->timestamp) out = put_integer(PUT(out, ",\"timestamp\":"), row->timestamp);
  return put_headers(out, row, REQUEST);
}

static u32 text_kind(const u8 *at, i32 length) {
  return length < 0 ? NOTHING : is_utf8(at, at + length) ? TEXT : BINARY;
}

/* As the export's `row.ts` decides. JSON's own null is text. */
static u32 value_kind(u8 *at, i32 length) {
  if (length >= 3 && is_same(at, (const u8 *)"\xef\xbb\xbf", 3)) return ODD;
  u32 verdict = length > 0 ? scan(at, at + length, outer) : INVALID;
  if (verdict == INVALID) return text_kind(at, length);
  if (verdict == TOO_DEEP || scanned.has_lone_surrogate) return ODD;
  if (*after_space(at) == 'n') return TEXT;
  return scanned.has_line_break || is_space(at[0]) || is_space(at[length - 1]) ? RESPACED : JSON;
}

static u8 *put_on_one_line(u8 *out, const u8 *at, const u8 *end) {
  while (is_space(*at)) at++;
  while (is_space(end[-1])) end--;
  for (; at < end; at++) *out = *at, out += *at != '\r' && *at != '\n';
  return out;
}

static u8 *put_exported(u8 *out, const Row *row, u32 prefix_bytes) {
  u8 *value = input + row->value_at;
  u32 kind = value_kind(value, row->value_bytes);
  if (kind == ODD) return 0;
  out = put_integer(put_bytes(out, names, prefix_bytes), row->offset);
  out = put_time(PUT(out, ",\"time\":"), row->timestamp);
  out = put_integer(PUT(out, ",\"timestamp\":"), row->timestamp);
  out = put_columns(PUT(out, ",\"key\":"), input + row->key_at, row->key_bytes, 1);
  out = PUT(out, ",\"value\":");
  if (kind == JSON) out = put_bytes(out, value, row->value_bytes);
  else out = kind == RESPACED ? put_on_one_line(out, value, value + row->value_bytes) : PUT(out, "null");
  out = put_columns(PUT(out, ",\"value_text\":"), value, kind == JSON ? -1 : row->value_bytes, 0);
  return put_headers(out, row, EXPORTED);
}

/* The positions of the first `count` rows are those in their batch, and the input begins at `start` of that. */
EXPORT("loaded_rows") void loaded_rows(u32 count, u32 start) {
  for (u32 row = 0; row < count; row++) key_starts[row] -= start, value_starts[row] -= start;
}

/*
 * Writes the rows from `from` on as lines, up to `to`. Returns the first that it did not write, and leaves the length
 * of the output in `staged`. An export's lines begin with `prefix_bytes` of `names`.
 */
EXPORT("format") u32 format(u32 form, u32 from, u32 to, u32 prefix_bytes) {
  u8 *out = output;
  for (; from < to; from++) {
    const Row fields = row_at(from), *row = &fields;
    u32 content = row->value_at - row->key_at + (row->value_bytes < 0 ? 0 : row->value_bytes);
    if (7 * content + 64 * row->headers + prefix_bytes + 512 > (u32)(output + OUTPUT_BYTES - out)) break;
    u8 *end = form == READ      ? put_read(out, row)
              : form == REQUEST ? put_request(out, row)
                                : put_exported(out, row, prefix_bytes);
    if (end == 0) break;
    out = PUT(end, "\n");
  }
  staged.bytes = out - output;
  return from;
}

/* Notes for each of the first `count` rows what its value is to an export. */
EXPORT("classify") void classify(u32 count) {
  for (u32 row = 0; row < count; row++) value_kinds[row] = value_kind(input + value_starts[row], value_lengths[row]);
}
