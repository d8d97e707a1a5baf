/* Rows of CSV become JSON objects, as in `csv-table.ts`. The lines lie one behind the other, with their CRs. */

typedef struct {
  const u8 *at, *end;
  u32 has_quotes;
} Cell;

static Cell cells[COLUMNS];
static struct {
  u32 separator, has_quoting, columns, unnamed, doubts_quotes;
} table;

/* `unnamed`: how many cells of a later header could be anything but a name. */
EXPORT("configure_table")
void configure_table(u32 separator, u32 has_quoting, u32 columns, u32 unnamed, u32 doubts_quotes) {
  table = (typeof(table)){separator, has_quoting, columns, unnamed, doubts_quotes};
}

/* The line behind the first one that leaves no quoted cell open. The caller's parser has the last word. */
static u32 after_csv_row(u32 line, u32 is_open) {
  if (!table.has_quoting) return line + 1;
  do {
    const u8 *start = line_start(line), *end = line_end(line);
    for (const u8 *at = start; (at = find(at, end, '"')) < end; at++) {
      if (!is_open) is_open = at == start || at[-1] == table.separator;
      else if (at + 1 < end && at[1] == '"') at++;
      else is_open = 0;
    }
  } while (++line < line_count && is_open);
  return line;
}

/* Where the line's cells end. Python's csv module doubles the CR on Windows. */
INLINE const u8 *cells_end(u32 line) {
  const u8 *start = line_start(line), *end = line_end(line);
  end -= end > start && end[-1] == '\r';
  return end - (end > start && end[-1] == '\r');
}

/* Finds the cells of the row, and moves `*line` to its last line. Returns whether it has one for each column. */
static int cut_cells(u32 *line) {
  const u8 *at = line_start(*line), *end = cells_end(*line), *last = line_end(line_count - 1);
  const u8 odd_byte = table.has_quoting ? '"' : '\r';
  for (Cell *cell = cells;; cell++, at++) {
    cell->has_quotes = 0;
    if (at < end && *at == '"' && table.has_quoting) {
      /* The cell ends at the first quote that is not doubled, which may be on a later line. */
      for (cell->at = ++at; (at = find(at, last, '"')) + 1 < last && at[1] == '"'; at += 2) cell->has_quotes = 1;
      if (at == last) return 0;
      cell->end = at++;
      while (cell->end >= line_end(*line)) end = cells_end(++*line);
    } else {
      /* The cell also stops at a stray quote or CR. No separator follows then, so the row is left to the caller. */
      cell->at = at;
      for (u32 count = 16; count == 16 && at < end; at += count) {
        v128_t bytes = wasm_v128_load(at);
        v128_t odd = wasm_v128_or(equal(bytes, odd_byte), equal(bytes, '\r'));
        count = before(wasm_v128_or(equal(bytes, table.separator), odd));
      }
      cell->end = at = at < end ? at : end;
    }
    if (cell == cells + table.columns - 1) return at == end;
    if (at == end || *at != table.separator) return 0;
  }
}

/*
 * The next three functions only tell data from an empty row, and from the header of a file that was appended. Below the
 * header `id,note,,`, such a row is `NOTE,id,,`, and has two cells that are no name. The row `7,note,,` has three.
 */

/* Of the character at `at`: a number below INITIALS. */
INLINE u32 initial_of(const u8 *at) {
  if (*at < 0x80) return *at;
  u32 more = 1 + (*at >= 0xe0) + (*at >= 0xf0), point = *at & 0x3f >> more;
  for (u32 index = 1; index <= more; index++) point = point << 6 | (at[index] & 0x3f);
  return 0x80 + point % (INITIALS - 0x80);
}

/* Whether the cell is neither blank nor a name, by its first character or, in ASCII, by its hash. */
INLINE int is_proof(const Cell *cell) {
  const u8 *at = cell->at;
  while (at < cell->end && *at == ' ') at++;
  if (at == cell->end) return 0;
  if (!initials[initial_of(at)]) return 1;
  if (*at < ' ') return 0;
  u32 hash = 0;
  for (; at < cell->end && *at < 0x80; at++) hash = *at <= ' ' ? hash : 31 * hash + (*at | 32);
  return at == cell->end && !cell->has_quotes && !name_hashes[hash % NAME_HASHES];
}

static int is_data(void) {
  u32 proofs = 0, empty = 0;
  for (const Cell *cell = cells; cell < cells + table.columns; cell++) {
    proofs += is_proof(cell), empty += cell->at == cell->end;
    if (proofs > 0 && proofs + empty > table.unnamed) return 1;
  }
  return 0;
}

/* Writes the cell with each pair of quotes as one. */
static u8 *put_cell(u8 *out, const Cell *cell) {
  if (!cell->has_quotes) return put_bytes(out, cell->at, cell->end - cell->at);
  for (const u8 *at = cell->at; at < cell->end; at += 1 + (*at == '"')) *out++ = *at;
  return out;
}

/* Returns 0 if a cell is not UTF-8, or has no name. */
static u8 *put_object(u8 *start) {
  static u8 unquoted[INPUT_BYTES + SLACK];
  u8 *out = start;
  for (u32 column = 0, name = 0; column < table.columns; name = name_ends[column++]) {
    const Cell *cell = &cells[column];
    if (name < name_ends[column]) out = put_bytes(out, names + name, name_ends[column] - name);
    else if (cell->at == cell->end) continue;
    else if (column == 0 && *cell->at > ' ' && *cell->at < 0x80) out = PUT(out, ",\"\":");
    else return 0;
    const u8 *at = cell->at, *end = cell->end;
    if (cell->has_quotes) at = unquoted, end = put_cell(unquoted, cell);
    if ((out = put_string(out, at, end)) == 0) return 0;
  }
  *start = '{';
  return PUT(out, "}");
}

/* Whether the line would be a whole row if its quotes meant nothing. */
static int has_table_width(u32 line) {
  const u8 *end = line_end(line);
  u32 count = 1;
  for (const u8 *at = line_start(line); (at = find(at, end, table.separator)) < end; at++) count++;
  return count == table.columns;
}

static u32 read_csv(u32 *line) {
  const u32 first = *line;
  const u8 *start = line_start(first);
  int is_blank = start == cells_end(*line), has_mark = is_same(start, (const u8 *)"\xef\xbb\xbf", 3);
  if (!is_blank && (has_mark || !cut_cells(line) || !is_data())) return UNSURE;
  if (*line > first && table.doubts_quotes && has_table_width(first) && has_table_width(*line)) return UNSURE;
  *line += 1;
  if (is_blank) return BLANK;
  if (settings.time >= 0 && !take_time(cells[settings.time].at, cells[settings.time].end)) return UNSURE;
  if (settings.stream >= 0 && !take_stream(cells[settings.stream].at, cells[settings.stream].end)) return UNSURE;
  u8 *key = begin_record(0), *value = settings.key < 0 ? key : put_cell(key, &cells[settings.key]);
  if (settings.key >= 0 && value == key) return UNSURE;
  if ((value = end_key_field(value, settings.key < 0 ? -1 : value - key, 0)) == 0) return UNSURE;
  u8 *end = put_object(value);
  return end ? end_record(end, end - value) : UNSURE;
}
