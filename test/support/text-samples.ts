/** Inputs in the forms that files usually have, with the options that read them. Each has 60 records. */
import type { Reading } from './both-paths.ts';

const FIELDS = { keyField: 'user', timestampField: 'time' };
const CSV = { csv: true, ...FIELDS } as const;
const RECORDS = { format: 'records' } as const;
const HEADER = [['source', Buffer.from('é')] as const, ['none', null] as const];

const iso = (n: number) => new Date(1_790_000_000_000 + 7_654_321 * n).toISOString();
const json = (n: number, time: unknown = iso(n)) => JSON.stringify({ time, user: `u${n}`, city: 'São Paulo 😀', n });
const lines = (line: (n: number) => string, end = '\n') => Array.from({ length: 60 }, (_, n) => line(n) + end).join('');
const table = (line: (n: number) => string, end = '\n', separator = ',') =>
  ['time', 'user', 'note'].join(separator) + end + lines(line, end);
const record = (n: number, more: object) =>
  JSON.stringify({ key: `u${n}`, timestamp: 2e12 + n, value: json(n), ...more });

export const USUAL_TEXTS: Readonly<Record<string, readonly [text: string, reading: Reading]>> = {
  'JSON lines': [lines(json), FIELDS],
  'JSON lines with CRLF': [lines(json, '\r\n'), FIELDS],
  'JSON lines with blank ones': [lines(json, '\r\n\r\n'), { ...FIELDS, crlf: true }],
  "Python's JSON": [
    lines((n) => String.raw`{"time": "${iso(n).slice(0, -1)}456+02:00", "\u00fcser": "\u00e9\ud83d\ude00${n}"}`),
    { ...FIELDS, keyField: 'üser' },
  ],
  'nested fields': [
    lines((n) => `{"a.b":{"c":[{"id":-${n + 1}},{"id":true}]},"a":{"b":1},"meta":${json(n)}}`),
    { keyField: 'a.b.c.0.id', timestampField: 'meta.time' },
  ],
  'times without a zone': [lines((n) => json(n, iso(n).slice(0, 19).replace('T', ' '))), FIELDS],
  'days alone': [lines((n) => json(n, `19${n + 10}-02-28`)), FIELDS],
  'times with slashes': [lines((n) => json(n, iso(n).slice(0, 16).replace('T', ' ').replaceAll('-', '/'))), FIELDS],
  'days without leading zeros': [lines((n) => json(n, `2014-${1 + (n % 12)}-${1 + (n % 28)}`)), FIELDS],
  'days with the month first': [
    lines((n) => json(n, `${1 + (n % 12)}/${1 + (n % 28)}/2015${['', ' 9:05', ' 12:05:30 AM', ' 1:05 pm'][n % 4]}`)),
    { ...FIELDS, dateOrder: 'mdy' },
  ],
  'days with the day first': [
    table((n) => `${1 + (n % 28)}.0${1 + (n % 9)}.2015 23:59:${n % 6}0,u${n},x`),
    { ...CSV, dateOrder: 'dmy' },
  ],
  'dates in digits': [
    lines((n) =>
      json(
        n,
        Number(
          iso(n)
            .replaceAll(/\D/g, '')
            .slice(0, 8 + 2 * (n % 4)),
        ),
      ),
    ),
    { ...FIELDS, dateOrder: 'ymd' },
  ],
  'keys of 64 bits': [lines((n) => `{"id":${n % 2 === 0 ? '' : '-'}184467440737095516${n + 10}}`), { keyField: 'id' }],
  'seconds with a fraction': [lines((n) => json(n, 1_790_000_000.123_4 + n)), { ...FIELDS, timestampUnit: 's' }],
  'nanoseconds as text': [lines((n) => json(n, `17900000001234567${n + 10}`)), { ...FIELDS, timestampUnit: 'ns' }],
  'times that have expired': [lines((n) => json(n, n)), { ...FIELDS, timestampUnit: 'ms', limits: { maxAge: 1 } }],
  'lines with headers': [lines((n) => `line ${n}`), { header: HEADER }],
  records: [lines((n) => record(n, { offset: n })), RECORDS],
  'records with headers and bytes': [
    lines((n) =>
      record(n, {
        value: { base64: btoa('\xff'.repeat(n)) },
        key: null,
        headers: [
          ['a', 'b'],
          ['ä', null],
        ],
      }),
    ),
    { ...RECORDS, header: HEADER },
  ],
  "a publisher's records": [
    lines((n) => record(n, n % 3 === 0 ? { publishingId: 5 + 2 * n } : {})),
    { ...RECORDS, limits: { firstPublishingId: 5 } },
  ],
  CSV: [table((n) => `${iso(n)},u${n},São Paulo`), CSV],
  'CSV with CRLF and quotes': [table((n) => `"${iso(n)}","u""${n}","a, ""b"" \\"`, '\r\n'), CSV],
  'CSV with semicolons': [table((n) => `${iso(n)};u${n};1,5`, '\n', ';'), CSV],
  'CSV with tabs': [table((n) => `${iso(n)}\tu${n}\t`, '\n', '\t'), { ...CSV, header: HEADER }],
  'CSV with lines in a cell': [table((n) => `${iso(n)},u${n},"a\r\n\nb"`, '\r\n'), CSV],
  'CSV in Cyrillic': [`город,имя\n${lines(() => 'Москва,Ольга')}`, { csv: true }],
  'CSV with columns without names': [`,a,b,,\n${lines((n) => `${n},${n},x${n},,`)}`, { csv: true }],
  'CSV with more empty columns than filled ones': [
    `a,b,,,,,,\r\n${lines((n) => `${n},,,,,,,`, '\r\n')}`,
    { csv: true },
  ],
  'CSV whose names are digits': [
    `,0,1,2,3,4,5,6,7,8,9\n${lines((n) => Array<string>(11).fill(`${n}0`).join())}`,
    { csv: true },
  ],
  'CSV with spaces': [table((n) => ` ${iso(n)} , u${n}, note`), CSV],
  'CSV with a stray quote': [table((n) => `${iso(n)},u${n},${n === 5 ? '5" disk' : 'tape'}`), CSV],
  'CSV without quoting': [
    table((n) => `${iso(n)}\t"u${n}\t${n % 2 === 0 ? '"a"", b' : '12"'}`, '\r\n', '\t'),
    { ...CSV, quote: 'none' },
  ],
  'CSV whose cells hold lines like rows': [table((n) => `${iso(n)},u${n},"a\nb,c,d"`), CSV],
  'CSV without a header': [lines((n) => `${n}|x`), { csv: true, columns: ['n', 'x'], keyField: 'n' }],
};
