/*
 * Lines of JSON or CSV to staged records, records to lines of JSON, and the fields that reads filter by. Nothing here
 * makes an error or a warning: each function stops in front of what it is not sure of, and the code in src/text and
 * src/products takes that.
 */
#include "text/memory.h"

#include "text/json.h"
#include "text/times.h"

#include "text/draft.h"

#include "text/csv-rows.h"
#include "text/json-lines.h"

#include "text/json-elements.h"

#include "text/format.h"
#include "text/where.h"

/* The line behind the row that begins at `line`. */
static u32 after_row(u32 line, u32 is_open) { return settings.form == CSV ? after_csv_row(line, is_open) : line + 1; }

/* Writes the record of the row at `*line` to `draft`, and moves `*line` behind the row. */
static u32 read_row(u32 *line) {
  draft.time = draft.id = __builtin_nan("");
  draft.doubts = draft.stream_start = draft.stream_end = 0;
  if (settings.form == CSV) return read_csv(line);
  u8 *at = line_start(*line), *end = line_end(*line);
  *line += 1;
  return settings.form == VALUES ? read_value(at, end) : read_json(at, end);
}

/* Whether the row's id rises, and each of its doubts was warned of. The caller is about to warn of any other. */
static int is_quiet(double least_id) {
  if (draft.id < least_id) return 0;
  u32 fresh = draft.doubts & ~settings.doubts;
  settings.doubts |= fresh;
  return fresh == 0;
}

/* Writes the draft's entry of `stream_ranges`. */
static void note_stream(u32 *range) {
  u32 start = draft.stream_start, bytes = draft.stream_end - start;
  if (range > stream_ranges && range[-1] - range[-2] == bytes && is_same(input + range[-2], input + start, bytes))
    start = range[-2];
  range[0] = start, range[1] = start + bytes;
}

/*
 * Stages the rows from `line` on in the output, and reports in `staged` where it stopped. `is_open`: that line goes on
 * with a quoted cell. `least_id` is the id of a publisher's next record. Times before `expired` deserve a warning.
 */
EXPORT("stage") void stage(u32 line, u32 is_open, double least_id, double expired) {
  Staged totals = {0};
  settings.expired = expired;
  draft.start = output;
  u32 is_sure = !is_open;
  while (is_sure && line < line_count && totals.records < ROWS && draft.start < output + STAGED_BYTES) {
    u32 next = line, verdict = read_row(&next);
    is_sure = verdict == BLANK || (verdict == RECORD && is_quiet(least_id));
    if (!is_sure) break;
    if (verdict == RECORD) {
      times[totals.records] = draft.time, ids[totals.records] = draft.id, first_lines[totals.records] = line;
      note_stream(stream_ranges + 2 * totals.records);
      least_id = (draft.id == draft.id ? draft.id : least_id) + 1;
      totals.records += 1, totals.headers += draft.headers;
      totals.user_bytes += draft.user_bytes, totals.value_bytes += draft.value_bytes;
      if (draft.user_bytes > totals.largest) totals.largest = draft.user_bytes;
      draft.start = draft.end;
    }
    line = next;
  }
  totals.bytes = draft.start - output;
  totals.sure_end = line;
  /* Neighbours go to the caller together, because its CSV parser is slow to start. */
  for (u32 next; !is_sure && line < line_count; is_open = 0) {
    next = line = after_row(line, is_open);
    is_sure = line < line_count && read_row(&next) != UNSURE;
  }
  totals.unsure_end = line;
  totals.doubts = settings.doubts;
  totals.least_id = least_id;
  staged = totals;
}
