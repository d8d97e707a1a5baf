/* Numbers and times from text, in the usual forms of `event-time.ts`, and as text. */

#define NO_NUMBER INT64_MIN
#define SAFE_MAX 9007199254740991LL
#define DAY 86400000LL
#define YEAR_0 (-62167219200000LL)
#define YEAR_1 (-62135596800000LL)
#define YEAR_10000 253402300800000LL
/* From the first of March of the year 0, which puts a leap day at the end of its year. */
#define DAYS_TO_1970 719468

/* Of digits alone; -1 for any other text, and beyond 2^53 - 1. */
INLINE i64 natural_of(const u8 *at, const u8 *end) {
  i64 value = 0;
  if ((u32)(end - at) - 1 >= 16) return -1;
  for (; at < end; value = 10 * value + (*at++ - '0'))
    if (!is_digit(*at)) return -1;
  return value > SAFE_MAX ? -1 : value;
}

static i64 integer_of(const u8 *at, const u8 *end) {
  i64 size = natural_of(at + (*at == '-'), end);
  return size < 0 ? NO_NUMBER : *at == '-' ? -size : size;
}

/* Of a decimal number without an exponent: times 10 to the `power`, and rounded down. */
static i64 scaled_number(const u8 *at, const u8 *end, i32 power) {
  int is_negative = at < end && *at == '-';
  const u8 *start = at + is_negative, *point = start;
  while (point < end && is_digit(*point)) point++;
  if (point == start || (point < end && (*point != '.' || point + 1 == end))) return NO_NUMBER;
  i32 wanted = (point - start) + power, is_cut = 0;
  if (wanted > 18) return NO_NUMBER;
  i64 size = 0;
  for (at = start; at < end; at++) {
    if (at == point) continue;
    if (!is_digit(*at)) return NO_NUMBER;
    if (wanted-- > 0) size = 10 * size + (*at - '0');
    else is_cut |= *at != '0';
  }
  for (; wanted > 0; wanted--) size *= 10;
  return is_negative ? -size - is_cut : size;
}

/* Above 99 unless there are two digits before `end`. */
INLINE u32 two_digits(const u8 *at, const u8 *end) {
  return end - at >= 2 && is_digit(at[0]) && is_digit(at[1]) ? 10 * (at[0] - '0') + (at[1] - '0') : 100;
}

/* Takes one or two digits at `*at`. Above 99 if there are none. */
INLINE u32 short_number(const u8 **at, const u8 *end) {
  u32 value = 100;
  if (*at < end && is_digit(**at)) value = *(*at)++ - '0';
  if (*at < end && is_digit(**at)) value = 10 * value + (*(*at)++ - '0');
  return value;
}

INLINE i64 midnight_of(i32 year, i32 month, i32 day) {
  int is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
  if (year < 1000 || month < 1 || month > 12 || day < 1) return NO_NUMBER;
  if (day > (month == 2 ? 28 + is_leap : 30 + ((month + month / 8) & 1))) return NO_NUMBER;
  year -= month < 3;
  i32 in_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
  return (365 * year + year / 4 - year / 100 + year / 400 + in_year - DAYS_TO_1970) * DAY;
}

/* Of day and month, where both come before the year, or of a date in digits. */
enum { NO_ORDER, DAY_FIRST, MONTH_FIRST, YEAR_FIRST };

/* Takes a day at `*from`: three numbers with one of - / . between them, of which the first or the last is the year. */
INLINE i64 day_of(const u8 **from, const u8 *end, u32 order) {
  if (end - *from < 8) return NO_NUMBER;
  const u8 *at = *from;
  i32 year = natural_of(at, at + 4);
  int is_year_first = year >= 0;
  u32 first = 0;
  if (is_year_first) at += 4;
  else first = short_number(&at, end);
  u8 separator = *at++;
  u32 second = short_number(&at, end);
  if ((separator != '-' && separator != '/' && separator != '.') || *at++ != separator) return NO_NUMBER;
  if (is_year_first) {
    u32 day = short_number(&at, end);
    *from = at;
    return midnight_of(year, second, day);
  }
  /* `calendar-day.ts` takes a lower number for an offset. */
  if (order == NO_ORDER || order == YEAR_FIRST) return NO_NUMBER;
  if (end - at < 4 || (year = natural_of(at, at + 4)) < 1500) return NO_NUMBER;
  *from = at + 4;
  return order == DAY_FIRST ? midnight_of(year, second, first) : midnight_of(year, first, second);
}

/* Milliseconds east of UTC, of Z, UTC, +01, +0100 or +01:00. */
static i64 zone_of(const u8 *at, const u8 *end) {
  at += *at == ' ';
  u32 length = end - at;
  if ((length == 1 && (*at | 32) == 'z') || (length == 3 && is_same(at, (const u8 *)"UTC", 3))) return 0;
  if ((*at != '+' && *at != '-') || (length != 3 && length != 5 + (u32)(at[3] == ':'))) return NO_NUMBER;
  u32 minutes = length == 3 ? 0 : two_digits(end - 2, end), size = 60 * two_digits(at + 1, end) + minutes;
  if (minutes > 59 || size > (*at == '+' ? 14 : 12) * 60) return NO_NUMBER;
  return (*at == '+' ? 60000LL : -60000LL) * size;
}

/* Of 20260131, with hours, minutes and seconds behind it as far as they go. */
static i64 date_in_digits(const u8 *at, const u8 *end) {
  u32 length = end - at;
  if (length < 8 || length > 14 || length % 2 != 0 || natural_of(at, end) < 0) return NO_NUMBER;
  i64 time = midnight_of(natural_of(at, at + 4), two_digits(at + 4, end), two_digits(at + 6, end));
  u32 hours = two_digits(at + 8, end) % 100, minutes = two_digits(at + 10, end) % 100;
  u32 seconds = two_digits(at + 12, end) % 100;
  if (time == NO_NUMBER || hours > 23 || minutes > 59 || seconds > 59) return NO_NUMBER;
  return time + 1000 * (3600 * hours + 60 * minutes + seconds);
}

/* Of ISO 8601 with its dashes and colons, and of forms without a zone such as 2014/7/1 9:05 and 3/14/2015 9:05:00 PM. */
static i64 date_of(const u8 *start, const u8 *end, u32 order) {
  const u8 *at = start;
  i64 time = day_of(&at, end, order);
  int is_iso = at == start + 10 && start[4] == '-';
  if (time == NO_NUMBER || at == end) return time;
  u8 mark = *at++;
  u32 hours = short_number(&at, end), minutes = two_digits(at + 1, end), seconds = 0;
  is_iso &= at == start + 13;
  if ((mark != ' ' && (!is_iso || (mark | 32) != 't')) || *at != ':') return NO_NUMBER;
  at += 3;
  /* It may be a period, as in 08:00-09:00, which is refused. */
  if (mark == ' ' && end - at > 5 && *at != ':' && end[-6] == '-') return NO_NUMBER;
  if (at < end && *at == ':') {
    seconds = two_digits(at + 1, end);
    if ((at += 3) + 1 < end && (*at == '.' || *at == ',') && is_digit(at[1]))
      for (u32 scale = 100; ++at < end && is_digit(*at); scale /= 10) time += scale * (*at - '0');
  }
  if (hours > 23 || minutes > 59 || seconds > 59) return NO_NUMBER;
  if (end - at == 3 && at[0] == ' ' && (at[2] | 32) == 'm') {
    if (hours > 12 || ((at[1] | 32) != 'a' && (at[1] | 32) != 'p')) return NO_NUMBER;
    hours = hours % 12 + ((at[1] | 32) == 'p' ? 12 : 0);
    at = end;
  }
  time += 1000 * (3600 * hours + 60 * minutes + seconds);
  if (at == end) return time;
  i64 east = is_iso ? zone_of(at, end) : NO_NUMBER;
  return east == NO_NUMBER ? NO_NUMBER : time - east;
}

INLINE u8 *put_digits(u8 *out, u32 value, u32 width) {
  for (u32 at = width; at > 0; value /= 10) out[--at] = '0' + value % 10;
  return out + width;
}

/* Of a safe integer. */
static u8 *put_integer(u8 *out, double number) {
  if (number < 0) *out++ = '-', number = -number;
  u64 value = (i64)number;
  u32 high = value / 100000000, low = value % 100000000, first = high > 0 ? high : low, width = 1;
  for (u32 limit = 10; first >= limit; limit *= 10) width++;
  out = put_digits(out, first, width);
  return high > 0 ? put_digits(out, low, 8) : out;
}

/* As a string of `Date.toISOString`, or null where SQL has no date. */
static u8 *put_time(u8 *out, double timestamp) {
  if (timestamp < YEAR_1 || timestamp >= YEAR_10000) return PUT(out, "null");
  u64 time = (i64)timestamp + DAYS_TO_1970 * DAY;
  u32 days = time / DAY, rest = time % DAY, in_era = days % 146097;
  u32 year = (in_era - in_era / 1460 + in_era / 36524 - in_era / 146096) / 365;
  u32 in_year = in_era - (365 * year + year / 4 - year / 100), from_march = (5 * in_year + 2) / 153;
  out = put_digits(PUT(out, "\""), days / 146097 * 400 + year + (from_march >= 10), 4);
  out = put_digits(PUT(out, "-"), (from_march + 2) % 12 + 1, 2);
  out = put_digits(PUT(out, "-"), in_year - (153 * from_march + 2) / 5 + 1, 2);
  out = put_digits(PUT(out, "T"), rest / 3600000, 2);
  out = put_digits(PUT(out, ":"), rest / 60000 % 60, 2);
  out = put_digits(PUT(out, ":"), rest / 1000 % 60, 2);
  out = put_digits(PUT(out, "."), rest % 1000, 3);
  return PUT(out, "Z\"");
}
