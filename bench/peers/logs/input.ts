/**
 * Writes what every engine is given: a file of lines, and the queries with their right answers. That happens once in a
 * run, in the directory that holds those of the samples.
 */
import { hash } from 'node:crypto';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../../options.ts';
import { DAY, type Layout, type Query, valueOf } from './engine.ts';
import { ERROR_LEVEL, type Line, logLines, RARE_WORDS } from './lines.ts';
import { QUERY } from './workloads.ts';

const HOUR = 3_600_000;
/** Retention removes none of the lines while a run lasts. */
const SPAN: number = 29.5 * DAY;
/** The age of the current day. The files of that day are still text, which DuckDB is slow to read. */
const TODAY: number = 2 * HOUR;
const BODY_LINES = 100;
/** How many queries give the median of a figure. */
const TIMES = 5;
const LARGEST_TENANT = 't0';
/** Each of these has about a hundredth of that tenant's lines. */
const USERS = ['u0-5', 'u0-6', 'u0-7', 'u0-8', 'u0-9'];

export interface Question {
  readonly figure: string;
  readonly query: Query;
  /** What `answerOf` must make of the lines that an engine finds. */
  readonly answer: string;
}

export interface Input extends Layout {
  readonly lines: number;
  /** The file of lines holds the bodies one after another. */
  readonly bodyBytes: readonly number[];
  readonly questions: readonly Question[];
}

export const linesIn = (dir: string): string => join(dir, 'logs.ndjson');
const inputIn = (dir: string): string => join(dir, 'logs.json');

export function readInput(dir: string): Input {
  return JSON.parse(readFileSync(inputIn(dir), 'utf8')) as Input;
}

/** The user's records have no times by which the engines could order them. */
export function answerOf(lines: readonly string[], { field }: Pick<Layout, 'field'>): string {
  const ordered = field === undefined ? lines : lines.map((line) => line.trim()).sort();
  return `${lines.length} lines with the hash ${hash('sha1', ordered.map((line) => hash('sha1', line)).join())}`;
}

/** Ids, users and words differ from one query to the next, so that no cache of an earlier one can hold the answer. */
export function writeLogs(dir: string, count: number): void {
  const now = Date.now();
  const week = now - 7 * DAY;
  const file = new BodyFile(dir);
  const errors: Line[] = [];
  const mentions = RARE_WORDS.map((word): [string, string[]] => [word, []]);
  const users = new Map<string, string[]>(USERS.map((userId) => [userId, []]));
  const requests = new Map<string, string[]>();
  let lastId = '';
  for (const line of logLines(count, now - SPAN, now)) {
    const { time, level, tenant, userId, requestId, text } = line;
    if (requestId !== lastId && file.lines >= placeOf(requests.size, count)) requests.set(requestId, []);
    lastId = requestId;
    requests.get(requestId)?.unshift(text);
    users.get(userId)?.push(text);
    if (level >= ERROR_LEVEL) errors.push(line);
    if (tenant === LARGEST_TENANT && time >= week)
      for (const [word, lines] of mentions) if (text.includes(word)) lines.push(text);
    file.add(text);
  }
  const ask = (figure: string, query: Query, lines: readonly string[]): Question => ({
    figure,
    query,
    answer: answerOf(lines, {}),
  });
  const askErrors = (figure: string, since: number, limit: number): Question[] => {
    const found = errors.filter(({ time }) => time >= since).slice(-limit);
    const lines = found.map(({ text }) => text).reverse();
    return Array<Question>(TIMES).fill(ask(figure, { kind: 'errors', since, limit }, lines));
  };
  const lookups = [...requests].map(([value, lines], index) =>
    ask(index === 0 ? QUERY.first : QUERY.request, { kind: 'lookup', value, isNumber: false }, lines),
  );
  file.finish({ today: now - TODAY }, [
    lookups[0]!,
    ...[...users].map(([userId, lines]) => ask(QUERY.user, { kind: 'user', tenant: LARGEST_TENANT, userId }, lines)),
    ...askErrors(QUERY.hour, now - HOUR, 1_000),
    ...askErrors(QUERY.newest, 0, 100),
    ...lookups.slice(1),
    ...mentions.map(([word, lines]) =>
      ask(QUERY.word, { kind: 'word', tenant: LARGEST_TENANT, word, since: week }, lines),
    ),
  ]);
}

/** The values that are looked up are those of evenly spaced records. */
export function writeOwnLogs(dir: string, records: readonly Buffer[], field: string): void {
  const file = new BodyFile(dir);
  const rows: { readonly record: Buffer; readonly value: string | bigint }[] = [];
  for (const record of records) {
    const text = record.toString();
    const value = valueOf(text, field);
    if (value !== undefined) rows.push({ record, value });
    if (text.trim() !== '') file.add(text);
  }
  if (rows.length === 0)
    throw new UsageError(`--field must name a string or an integer of the records, and none has ${field}`);
  const questions = Array.from({ length: TIMES + 1 }, (_, index): Question => {
    const value = String(rows[placeOf(index, rows.length)]!.value);
    const found = rows.filter((row) => String(row.value) === value);
    const lines = found.map(({ record }) => record.toString());
    return {
      figure: index === 0 ? QUERY.first : QUERY.own,
      query: { kind: 'lookup', value, isNumber: found.some((row) => typeof row.value === 'bigint') },
      answer: answerOf(lines, { field }),
    };
  });
  file.finish({ today: Date.now(), field }, questions);
}

/** Where among `count` lines the value of a lookup lies. For the index after the last lookup, it is beyond them. */
function placeOf(index: number, count: number): number {
  return Math.floor(((index + 0.5) * count) / (TIMES + 1));
}

class BodyFile {
  lines: number = 0;
  readonly #dir: string;
  readonly #bodyBytes: number[] = [];
  #body = '';

  constructor(dir: string) {
    this.#dir = dir;
  }

  add(line: string): void {
    this.#body += `${line}\n`;
    this.lines += 1;
    if (this.lines % BODY_LINES === 0) this.#endBody();
  }

  finish(layout: Layout, questions: readonly Question[]): void {
    if (this.#body !== '') this.#endBody();
    // The system would otherwise write the file back during the first sample.
    appendFileSync(linesIn(this.#dir), '', { flush: true });
    const input: Input = { ...layout, lines: this.lines, bodyBytes: this.#bodyBytes, questions };
    writeFileSync(inputIn(this.#dir), JSON.stringify(input));
  }

  #endBody(): void {
    const body = Buffer.from(this.#body);
    appendFileSync(linesIn(this.#dir), body);
    this.#bodyBytes.push(body.length);
    this.#body = '';
  }
}
