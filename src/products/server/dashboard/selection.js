/** Which records a page shows: the query of its address, as the fields of a form and as the server's parameters. */
import { changed } from './address.js';
import { Problem } from './api.js';
import { time } from './format.js';

/** As the table shows it, or in ISO 8601. The server would read other forms in its own time zone. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(?:UTC|(Z|[+-]\d\d:\d\d))?)?$/;
/** One term of a duration such as `1h30m`. */
const TERM = /(\d+(?:\.\d+)?)(ms|[smhdw])/gy;
const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };
const OFFSET = /^(\d{1,15}|\d{1,3}(,\d{3}){1,4})$/;
/** The filters that the server takes more than once. */
const REPEATABLE = ['where', 'contains'];
/** The beginning of a message that names a parameter, and the value that it may quote. */
const REFUSAL = /^(?:option )?(\w+)(?= cannot be ("(?:[^"\\]|\\.)*")|)/;
/** The parameters that say where in a stream a page lies. `history` is the stream's token when it was shown. */
const NO_PLACE = { from: '', at: '', after: '', before: '', history: '', live: '' };

const invalid = (detail) => new Problem({ status: 400, detail, retryable: false });

/** The filters of `query`, at another place in the stream. */
export const placed = (query, place) => changed(query, { ...NO_PLACE, ...place });

/** A page begins at `from` or `after`, ends at `before`, or both. With none of them, it ends at the newest record. */
export function selectionOf(query) {
  return {
    from: offsetOf(query.get('from') ?? query.get('at')),
    after: query.get('after') === '-1' ? -1 : offsetOf(query.get('after')),
    before: offsetOf(query.get('before')),
    filter: filterOf(query),
  };
}

/** The server's parameters for the filters of a query that `withFixedTimes` has returned. */
export function filterOf(query) {
  const since = timeOf('Since', query.get('since'));
  const until = timeOf('Until', query.get('until'));
  if (Date.parse(since) > Date.parse(until)) throw invalid('Since must not be later than Until.');
  const conditions = query.getAll('where').map((text) => ['where', text.trim()]);
  const texts = query.getAll('contains').map((text) => ['contains', text]);
  return changed([...conditions, ...texts], { since, until, key: query.get('key') });
}

/** Replaces a duration by the time so long ago, so that the query selects the same records later. */
export function withFixedTimes(query) {
  const now = Date.now();
  const fixed = (name) => {
    const text = query.get(name)?.trim();
    if (!text || text.replace(TERM, '') !== '') return text;
    return time(text.matchAll(TERM).reduce((at, [, amount, unit]) => at - amount * UNIT_MS[unit], now));
  };
  return changed(query, { since: fixed('since'), until: fixed('until') });
}

/** An input's `name` hides the form's property of that name, such as `contains`. Such an input has a `data-name`. */
const nameOf = (input) => input.dataset.name ?? input.name;

export const queryOfForm = (form) =>
  changed([...form.querySelectorAll('input')].map((input) => [nameOf(input), input.value]));

/** Shows a query in a form. Each value of a repeatable filter gets its own field, and an empty one follows. */
export function fillForm(form, query) {
  for (const name of REPEATABLE) setFieldCount(form, name, query.getAll(name).length + 1);
  for (const [name, inputs] of Map.groupBy(form.querySelectorAll('input'), nameOf)) {
    const values = query.getAll(name);
    inputs.forEach((input, index) => (input.value = values[index] ?? ''));
  }
}

function setFieldCount(form, name, wanted) {
  const labels = [...form.querySelectorAll('label')].filter(({ control }) => nameOf(control) === name);
  for (const label of labels.splice(wanted)) {
    if (label.control === document.activeElement) labels.at(-1).control.focus();
    label.remove();
  }
  for (let count = labels.length; count < wanted; count += 1) {
    const copy = labels[0].cloneNode(true);
    copy.lastElementChild.removeAttribute('id');
    labels.at(-1).after(copy);
  }
}

/**
 * The `input` of the form that an error refuses, and the error's `text` with that field's label in place of the
 * parameter's name. Returns `undefined` if the error is about no field.
 */
export function refusedField(form, { status, message }) {
  const [subject, name, quoted] = (status === 400 && REFUSAL.exec(message)) || [];
  const inputs = [...form.querySelectorAll('input')].filter((input) => nameOf(input) === name?.toLowerCase());
  if (inputs.length === 0) return undefined;
  // The server quotes the condition that it refuses, but of a long one only the beginning.
  const refused = JSON.parse(quoted ?? '""');
  const candidates = inputs.filter(({ value }) => value.trim().startsWith(refused));
  const input = (refused && candidates.find(({ value }) => value.trim() === refused)) || candidates[0] || inputs[0];
  return { input, text: input.labels[0].textContent.replace('(UTC)', '').trim() + message.slice(subject.length) };
}

function offsetOf(text) {
  if (!text?.trim()) return undefined;
  if (!OFFSET.test(text.trim())) throw invalid('From must be an offset, such as 1,233.');
  return Number(text.replaceAll(',', ''));
}

function timeOf(label, text) {
  if (!text?.trim()) return undefined;
  const [, day, clock = '00:00', zone = 'Z'] = TIME.exec(text.trim()) ?? [];
  const iso = `${day}T${clock}${zone}`;
  // `Date` takes 30 February for a day in March.
  if (!Number.isNaN(Date.parse(iso)) && new Date(day).toISOString().startsWith(day)) return iso;
  throw invalid(`${label} must be a time, such as 2026-01-31 or 2026-01-31 12:00:30, or a duration such as 1h.`);
}
