/* Lines that are values, as `field-record.ts` reads them, and lines that are records, as `record-line.ts` does. */

/* Fewer than `json-field.ts` allows. */
#define LEVELS_MAX 15
/* As in `json-values.ts`. */
#define NUMBER_BYTES_MAX 1000

/* The members of the line, of a value in it, and of two more levels: a header, and its value in base64. */
static Member outer[MEMBERS], inner[MEMBERS], pair[MEMBERS], wrapped[MEMBERS];
/* For a name without its escapes, and a cell without its doubled quotes. */
static u8 scratch[INPUT_BYTES + SLACK];

#define IS_NAMED(member, text)                                                                                         \
  ((member)->name_end - (member)->name == sizeof text - 1 && is_same((member)->name, (const u8 *)text, sizeof text - 1))

static u32 end_with_value(u8 *out, i32 key_bytes, const u8 *at, const u8 *end) {
  if ((out = end_key_field(out, key_bytes, 0)) == 0) return UNSURE;
  return end_record(put_bytes(out, at, end - at), end - at);
}

static u32 read_value(const u8 *at, const u8 *end) { return end_with_value(begin_record(0), -1, at, end); }

/* How many bytes of the path the member's name is; -1 unless the path ends there, or goes on with a dot. */
INLINE i32 matched_bytes(const Member *member, const u8 *path, u32 length) {
  const u8 *name = member->name, *end = member->name_end;
  if (name < end && *name != '\\' && *name != *path) return -1;
  if (find(name, end, '\\') < end) {
    if ((end = put_unescaped(scratch, name, end)) == 0) return -1;
    name = scratch;
  }
  u32 bytes = end - name;
  return bytes <= length && (bytes == length || path[bytes] == '.') && is_same(name, path, bytes) ? (i32)bytes : -1;
}

/*
 * Finds the field in a line with `count` members. In each object it follows the longest name, and the last of equals.
 * Returns 1 if it is there, and -1 if it lies too deep or among too many members to tell. Returns 0 if those names lead
 * nowhere. `json-field.ts` then tries shorter names too, so 0 proves only that a path without dots is missing.
 */
static i32 find_field(i32 count, const u8 *path, u32 length, Member *found) {
  const Member *members = outer;
  for (u32 level = 0, is_object = 1; level < LEVELS_MAX && count >= 0; level++, members = inner) {
    i32 matched = -1;
    if (is_object) {
      for (const Member *member = members; member < members + count; member++) {
        i32 bytes = matched_bytes(member, path, length);
        if (bytes >= 0 && bytes >= matched) matched = bytes, *found = *member;
      }
    } else {
      const u8 *end = find(path, path + length, '.');
      i64 index = *path == '0' && end > path + 1 ? -1 : natural_of(path, end);
      if (index >= 0 && index < count) matched = end - path, *found = members[index];
    }
    if (matched < 0 || (u32)matched == length) return matched >= 0;
    path += matched + 1, length -= matched + 1;
    is_object = *found->value == '{';
    count = members_of(found->value, found->value_end, inner);
  }
  return -1;
}

/* Returns 0 unless it is a string, a boolean, or an integer in digits other than -0. */
static u8 *put_key(u8 *out, const u8 *at, const u8 *end) {
  if (*at == '"') return put_unescaped(out, at + 1, end - 1);
  int is_integer = end - at <= NUMBER_BYTES_MAX && (at[0] != '-' || at[1] != '0');
  for (const u8 *digit = at + (*at == '-'); is_integer && digit < end; digit++) is_integer = is_digit(*digit);
  return is_integer || *at == 't' || *at == 'f' ? put_bytes(out, at, end - at) : 0;
}

static u32 read_fields(const u8 *at, const u8 *end, i32 count) {
  Member field;
  if (settings.time >= 0) {
    if (find_field(count, time_path, settings.time, &field) <= 0) return UNSURE;
    u32 quotes = *field.value == '"';
    if (!take_time(field.value + quotes, field.value_end - quotes)) return UNSURE;
  }
  if (settings.stream >= 0) {
    i32 found = find_field(count, stream_path, settings.stream, &field);
    /* With a dot in the path, the caller may find the field under a shorter name. */
    const u8 *path_end = stream_path + settings.stream;
    if (found == 0 && settings.takes_odd && find(stream_path, path_end, '.') == path_end) return read_value(at, end);
    if (found <= 0) return UNSURE;
    /* The field may hold what a key may. */
    u32 quotes = *field.value == '"';
    if (!quotes && !put_key(scratch, field.value, field.value_end)) return UNSURE;
    if (!take_stream(field.value + quotes, field.value_end - quotes)) return UNSURE;
  }
  u8 *key = begin_record(0);
  if (settings.key < 0) return end_with_value(key, -1, at, end);
  u8 *out = find_field(count, key_path, settings.key, &field) > 0 ? put_key(key, field.value, field.value_end) : 0;
  return out ? end_with_value(out, out - key, at, end) : UNSURE;
}

/* Writes a string, null or {"base64":...}, and sets `*bytes`. Returns 0 for anything else. */
static u8 *put_content(u8 *out, const Member *member, i32 *bytes) {
  u8 *at = member->value, *end = 0;
  *bytes = -1;
  if (*at == 'n') return out;
  if (*at == '"') end = put_unescaped(out, at + 1, member->value_end - 1);
  else if (*at == '{' && members_of(at, member->value_end, wrapped) == 1 && IS_NAMED(wrapped, "base64"))
    end = *wrapped->value == '"' ? put_decoded(out, wrapped->value + 1, wrapped->value_end - 1) : 0;
  *bytes = end - out;
  return end;
}

/* Returns 0 unless the element is a name and a content. */
static u8 *put_header(u8 *prefix, const Member *header) {
  if (*header->value != '[' || members_of(header->value, header->value_end, pair) != 2 || *pair->value != '"') return 0;
  i32 name_bytes, value_bytes;
  u8 *out = put_content(prefix + HEADER_PREFIX_BYTES, &pair[0], &name_bytes);
  if (out == 0 || name_bytes == 0 || name_bytes > HEADER_NAME_BYTES_MAX) return 0;
  out = put_content(out, &pair[1], &value_bytes);
  u32 second = value_bytes < 0 ? name_bytes : value_bytes;
  prefix[0] = value_bytes < 0 ? 0 : name_bytes, prefix[1] = second, prefix[2] = second >> 8;
  return out;
}

static u32 read_record(i32 count) {
  const Member *value = 0, *key = 0, *time = 0, *offset = 0, *headers = 0, *id = 0;
  for (const Member *member = outer; member < outer + count; member++) {
    if (IS_NAMED(member, "value")) value = member;
    else if (IS_NAMED(member, "key")) key = member;
    else if (IS_NAMED(member, "timestamp")) time = member;
    else if (IS_NAMED(member, "offset") && is_digit(*member->value)) offset = member;
    else if (IS_NAMED(member, "headers") && (*member->value == '[' || *member->value == 'n')) headers = member;
    else if (IS_NAMED(member, "publishingId") && settings.is_published) id = member;
  }
  /* Any other member is unknown or repeated. */
  if (value == 0 || 1 + !!key + !!time + !!offset + !!headers + !!id != count) return UNSURE;
  if (id && (draft.id = natural_of(id->value, id->value_end)) < 0) return UNSURE;
  if (time && (draft.time = integer_of(time->value, time->value_end)) == NO_NUMBER) return UNSURE;
  if (offset && !time) return UNSURE;
  i32 header_count = headers ? members_of(headers->value, headers->value_end, inner) : 0, key_bytes = -1, value_bytes;
  if (header_count < 0) return UNSURE;
  u8 *out = begin_record(header_count > 0);
  if (key) out = put_content(out, key, &key_bytes);
  for (i32 index = 0; out && index < header_count; index++) out = put_header(out, &inner[index]);
  if (out) out = end_key_field(out, key_bytes, header_count);
  if (out) out = put_content(out, value, &value_bytes);
  return out ? end_record(out, value_bytes) : UNSURE;
}

static u32 read_json(u8 *at, u8 *end) {
  const u8 *first = at;
  while (first < end && is_space(*first)) first++;
  if (first == end) return BLANK;
  u32 syntax = *first == '{' ? scan(at, end, outer) : INVALID, count = scanned.members;
  /* An object may follow a byte order mark. */
  if (syntax == INVALID && settings.takes_odd && *at != 0xef) return read_value(at, end);
  if (syntax != VALID || count > MEMBERS) return UNSURE;
  return settings.form == RECORDS ? read_record(count) : read_fields(at, end, count);
}
