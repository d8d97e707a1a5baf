/** Which records the page of a stream shows. The address holds the fields as they were typed. */
import { Problem } from './api.js';

/** As the table shows it, or in ISO 8601. The server would read other forms in its own time zone. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(?:UTC|(Z|[+-]\d\d:\d\d))?)?$/;
/** The server reads it as the time so long ago. */
const DURATION = /^(\d+(\.\d+)?(ms|[smhdw]))+$/;
const OFFSET = /^(\d{1,15}|\d{1,3}(,\d{3}){1,4})$/;

const invalid = (detail) => new Problem({ status: 400, detail, retryable: false });

/** A page begins at `from` or `after`, or ends at `before` or the newest record. `filter` is for the server. */
export function selectionOf({ from, after, before, since, until, key, where }) {
  const filter = { since: timeOf('Since', since), until: timeOf('Until', until), key, where: where?.trim() };
  if (Date.parse(filter.since) > Date.parse(filter.until)) throw invalid('Since must not be later than Until.');
  return {
    from: offsetOf(from),
    after: after === '-1' ? -1 : offsetOf(after),
    before: offsetOf(before),
    filter: withoutBlanks(filter),
  };
}

export const withoutBlanks = (fields) =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => (value ?? '') !== ''));

function offsetOf(text) {
  if (!text?.trim()) return undefined;
  if (!OFFSET.test(text.trim())) throw invalid('From must be an offset, such as 1,233.');
  return Number(text.replaceAll(',', ''));
}

function timeOf(label, text) {
  if (!text?.trim()) return undefined;
  if (DURATION.test(text.trim())) return text.trim();
  const [, day, clock = '00:00', zone = 'Z'] = TIME.exec(text.trim()) ?? [];
  const time = `${day}T${clock}${zone}`;
  // `Date` takes 30 February for a day in March.
  if (!Number.isNaN(Date.parse(time)) && new Date(day).toISOString().startsWith(day)) return time;
  throw invalid(`${label} must be a time, such as 2026-01-31 or 2026-01-31 12:00:30, or a duration such as 1h.`);
}
