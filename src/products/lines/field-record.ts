/** A record whose value is a JSON object, and whose key or timestamp is a field of that object. */
import { eventTimeReader, type EventTimeOptions } from './event-time.ts';
import { keyOrProblem } from './field-key.ts';
import { JsonField } from './json-field.ts';
import { scanLine } from './json-line.ts';
import { type MemberVisitor, OPEN_BRACE } from './json-scanner.ts';
import type { LineRecord } from './record-line.ts';

export interface FieldOptions extends EventTimeOptions {
  /** The path of the field that holds the key. */
  readonly keyField?: string | undefined;
  /** The path of the field that holds the timestamp. */
  readonly timestampField?: string | undefined;
}

/** `line` is the number of the line, from 1, for errors. The value stays as it was read, byte for byte. */
export function fieldRecordReader(options: FieldOptions): (value: Buffer, line: number) => LineRecord {
  const { keyField, timestampField, names } = options;
  const advice = names.csv === undefined ? '' : `; if the input is CSV, add ${names.csv}`;
  const keys = keyField === undefined ? undefined : new JsonField<Buffer>(keyField, keyOrProblem);
  const times = timestampField === undefined ? undefined : new JsonField(timestampField, eventTimeReader(options));
  return (value, line) => {
    keys?.reset();
    times?.reset();
    const visit: MemberVisitor = (nameStart, nameEnd, start, end) => {
      keys?.see(value, nameStart, nameEnd, start, end);
      times?.see(value, nameStart, nameEnd, start, end);
    };
    scanLine(value, line, visit, line === 1 && value[0] !== OPEN_BRACE ? advice : '');
    const key = keys?.valueIn(value, line) ?? null;
    return times === undefined ? { value, key } : { value, key, timestamp: times.valueIn(value, line) };
  };
}
