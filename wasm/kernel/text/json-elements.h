/* The elements of a JSON array, or the objects of a sequence, as lines without white space. See `json-splitter.ts`. */

/* Copies a value that was scanned, without the white space outside its strings. */
static u8 *put_compact(u8 *out, u8 *at, const u8 *end) {
  while (at < end) {
    u8 *run = at;
    while (at < end && *at > ' ') at = *at == '"' ? after_string(at, end) : at + 1;
    out = put_bytes(out, run, at - run);
    while (at < end && *at <= ' ') at++;
  }
  return out;
}

/*
 * Writes the elements of the input from `from` on to the output, and the position of each to `offsets`, counted from
 * `origin`. In an array, it takes each with the comma behind it. Returns where it stopped, in front of an element.
 */
EXPORT("split") u32 split(u32 from, u32 length, u32 is_array, u32 bytes_max, double origin) {
  u8 *at = input + from, *end = input + length, *out = output;
  u32 count = 0;
  for (*end = 0; count < ROWS && (is_array || *at == '{'); count++) {
    scanned.has_space = 0;
    if (scan_ended(at, end, outer, 1) != VALID || (u32)(scanned.end - at) > bytes_max) break;
    u32 has_space = scanned.has_space;
    u8 *next = after_space(scanned.end);
    if (is_array && *next++ != ',') break;
    out = has_space ? put_compact(out, at, scanned.end) : put_bytes(out, at, scanned.end - at);
    *out++ = '\n';
    offsets[count] = origin + (at - input);
    at = after_space(next);
  }
  staged.records = count, staged.bytes = out - output;
  return at - input;
}

/*
 * Inside a value that is longer than the input: writes the members or elements from `from` on to the output, each with
 * the comma behind it. Returns where it stopped, in front of one.
 */
EXPORT("skim") u32 skim(u32 from, u32 length, u32 is_object) {
  u8 *start = input + from, *end = input + length, *done = start;
  *end = 0;
  scanned.has_space = 0;
  for (u8 *at = start;; at = done = after_space(at + 1)) {
    if (is_object && (*at != '"' || (at = after_string(at, end)) == 0 || *(at = after_space(at)) != ':')) break;
    if (scan_ended(at + is_object, end, outer, 1) != VALID || *(at = after_space(scanned.end)) != ',') break;
  }
  staged.bytes = (scanned.has_space ? put_compact(output, start, done) : put_bytes(output, start, done - start)) - output;
  return done - input;
}
