/* The record that a row becomes, laid out as in a frame (docs/internals/formats/frame.md), and the rules for it. */

#define RECORD_HEADER_BYTES 12
#define KEY_PREFIX_BYTES 4
#define HEADER_PREFIX_BYTES 3
#define HEADER_COUNT_SHIFT 20
#define KEY_BYTES_MAX 65536
#define HEADERS_MAX 1024
#define HEADER_NAME_BYTES_MAX 255
#define HEADERS_BYTES_MAX 65536
/* A longer text may be too long for `event-time.ts`. */
#define TIME_BYTES_MAX 64
#define NO_UNIT 100

/* What the lines are. */
enum { VALUES, FIELDS, RECORDS, CSV };
/* What a row is. */
enum { UNSURE, BLANK, RECORD };
/* What the caller warns of, once for each input. */
enum { EXPIRED = 1 };
/* An earlier record ages from when it is stored. */
#define YEAR_1973 (1096 * DAY)

static struct {
  u32 form, record_bytes_max, is_published, header_count, header_bytes, doubts;
  /* The lengths of the paths, or for CSV the columns; -1 without that field. */
  i32 key, time, stream;
  /* The power of ten that makes milliseconds of a number. */
  i32 power;
  u32 date_order;
  /* The longest value of the stream field that is sure to give a name, and whether a stream takes the odd lines. */
  u32 stream_bytes_max, takes_odd;
  double expired;
} settings;

/* `doubts` are those that the caller has warned of. */
EXPORT("configure")
void configure(u32 form, u32 record_bytes_max, u32 is_published, u32 header_count, u32 header_bytes, u32 doubts,
               i32 key, i32 time, i32 stream, i32 power, u32 date_order, u32 stream_bytes_max, u32 takes_odd) {
  settings = (typeof(settings)){form, record_bytes_max, is_published, header_count, header_bytes, doubts, key, time,
                                stream, power, date_order, stream_bytes_max, takes_odd, 0};
}

static struct {
  u8 *start, *end;
  double time, id;
  u32 user_bytes, value_bytes, headers, doubts, stream_start, stream_end;
} draft;

/* Returns where the key goes. `has_headers`: the record has headers of its own. */
INLINE u8 *begin_record(int has_headers) {
  return draft.start + RECORD_HEADER_BYTES + (has_headers || settings.header_count ? KEY_PREFIX_BYTES : 0);
}

/* Ends the key field, whose key and `headers` end at `out`. Returns where the value goes; 0 beyond a limit. */
INLINE u8 *end_key_field(u8 *out, i32 key_bytes, u32 headers) {
  i32 *words = (i32 *)draft.start;
  draft.headers = headers += settings.header_count;
  draft.user_bytes = key_bytes < 0 ? 0 : key_bytes;
  words[1] = key_bytes;
  if (key_bytes > KEY_BYTES_MAX) return 0;
  if (headers == 0) return out;
  out = put_bytes(out, common_headers, settings.header_bytes);
  u32 field_bytes = out - draft.start - RECORD_HEADER_BYTES;
  u32 header_bytes = field_bytes - KEY_PREFIX_BYTES - draft.user_bytes - headers * HEADER_PREFIX_BYTES;
  words[1] = headers << HEADER_COUNT_SHIFT | field_bytes, words[3] = key_bytes;
  draft.user_bytes += header_bytes;
  return headers > HEADERS_MAX || header_bytes > HEADERS_BYTES_MAX ? 0 : out;
}

/* The value, of -1 bytes for null, ends at `out`. */
INLINE u32 end_record(u8 *out, i32 value_bytes) {
  i32 *words = (i32 *)draft.start;
  words[0] = value_bytes, words[2] = 0;
  __builtin_memset(out, 0, 8);
  draft.end = draft.start + ((out - draft.start + 7) & ~7);
  draft.user_bytes += draft.value_bytes = value_bytes < 0 ? 0 : value_bytes;
  /* What `timestamp-units.ts` may refuse. */
  if (draft.time >= YEAR_10000) return UNSURE;
  if (draft.time < settings.expired && draft.time >= YEAR_1973) draft.doubts |= EXPIRED;
  return draft.user_bytes > settings.record_bytes_max ? UNSURE : RECORD;
}

/* Takes the timestamp from the text of a field. Returns whether it is sure of it. */
static int take_time(const u8 *at, const u8 *end) {
  if (end - at > TIME_BYTES_MAX) return 0;
  while (at < end && *at == ' ') at++;
  while (at < end && end[-1] == ' ') end--;
  /* Loggers write milliseconds in digits, which are no date unless the caller says so. */
  i64 time = settings.power == 0 && settings.date_order != YEAR_FIRST ? natural_of(at, end) : -1;
  if (time >= 0) return draft.time = time, time < YEAR_10000;
  time = date_of(at, end, settings.date_order);
  if (time == NO_NUMBER && settings.date_order == YEAR_FIRST) time = date_in_digits(at, end);
  if (time == NO_NUMBER) {
    if (settings.power == NO_UNIT) return 0;
    time = scaled_number(at, end, settings.power);
    if (time < YEAR_0 || time >= YEAR_10000) return 0;
  }
  draft.time = time;
  return 1;
}

/*
 * Takes the text of the stream field, which lies in the input. Returns whether it has no escape, and `stream-field.ts`
 * is sure to accept it. Some control characters begin with 0xc2, and a reserved name begins with a dot or an @.
 */
static int take_stream(const u8 *at, const u8 *end) {
  if (at == end || (u32)(end - at) > settings.stream_bytes_max || *at == '.' || *at == '@') return 0;
  draft.stream_start = at - input, draft.stream_end = end - input;
  for (; at < end; at++)
    if (*at < ' ' || *at == '/' || *at == '\\' || *at == 0x7f || *at == 0xc2) return 0;
  return 1;
}
