/** What an operator looks at first: failures, consumers that lag, and the streams that stand out. */
import { addressOf } from './address.js';
import { getJson } from './api.js';
import { ageOf, keyOf, survey } from './consumers.js';
import { byId, element, setNote, setRows, setText } from './dom.js';
import { bytes, count, plural, span } from './format.js';

const INTERVAL_MS = 5_000;
const LISTED = 5;
const UNCHECKED = 'Not all streams are checked yet.';

export class Attention {
  #dueAt = 0;
  #lags = { failing: [] };

  reset() {
    this.#dueAt = 0;
  }

  async refresh(overview, isCurrent) {
    // The store's own failures are shown even if the survey is slow or fails.
    drawFailures(overview, this.#lags);
    const lags = await survey();
    if (!isCurrent()) return;
    this.#lags = lags;
    drawFailures(overview, lags);
    const behind = lags.consumers.filter(({ lag }) => lag > 0).slice(0, LISTED);
    draw(
      'behind',
      behind.map((consumer) => consumerRow(consumer, lagText(consumer))),
      lags.surveyedAt === undefined ? UNCHECKED : 'No consumer is behind.',
    );
    if (performance.now() < this.#dueAt) return;
    const top = await getJson('/v1/overview/streams');
    if (!isCurrent()) return;
    this.#dueAt = performance.now() + INTERVAL_MS;
    const streamRow = (name, text) => ({ name, text, href: addressOf(name) });
    draw(
      'busiest',
      top.busiest.map(({ name, records }) => streamRow(name, count(records))),
      'No recent appends.',
    );
    draw(
      'largest',
      top.largest.map((stream) => streamRow(stream.name, bytes(stream.bytes))),
      'No records yet.',
    );
  }

  /** Without an answer, the page must not go on saying that nothing is wrong. */
  lose() {
    for (const id of ['failures', 'behind', 'busiest']) draw(id, [], 'Unknown: no current data from the server.');
    this.reset();
  }
}

function drawFailures(overview, { failing, failingCount, surveyedAt }) {
  const rows = failing.slice(0, LISTED).map((consumer) => {
    const { overtaken, nextRetryAt, deadLetters } = consumer;
    const texts = [
      overtaken && 'overtaken',
      nextRetryAt && 'retrying',
      deadLetters && plural(deadLetters, 'dead letter'),
    ];
    return consumerRow(consumer, texts.filter(Boolean).join(', '));
  });
  if (failingCount > LISTED)
    rows.push({ name: 'More failing consumers', text: count(failingCount - LISTED), href: '#/consumers' });
  const none = overview.isReadOnly ? "None here. The writer's are unknown." : 'None since the store was opened.';
  draw('failures', [...failuresOf(overview), ...rows], surveyedAt === undefined ? UNCHECKED : none);
}

function failuresOf({ failure, flush, background = {}, compaction, ownership }) {
  const overdue = Math.max(compaction?.survey?.deadlineOverdue ?? 0, ownership?.deadlineOverdue ?? 0);
  return [
    ['The store has stopped', failure],
    ['Flushes', flush?.retries && plural(flush.retries, 'failed attempt')],
    ['Deletion deadline', overdue > 0 && `${span(overdue)} overdue`],
    ...Object.entries(background).map(([task, { failures, lastError }]) => [
      `Task ${task}`,
      failures && `${plural(failures, 'failure')}, last ${lastError}`,
    ]),
  ].flatMap(([name, text]) => (text ? { name, text } : []));
}

const lagText = (consumer) => `${count(consumer.lag)} · ${consumer.overtaken ? 'overtaken' : ageOf(consumer)}`;

function consumerRow({ reference, stream, feed }, text) {
  const href = stream === undefined ? '#/consumers' : addressOf(stream);
  return { key: keyOf({ reference, stream, feed }), name: `${reference} on ${stream ?? `feed ${feed}`}`, text, href };
}

function draw(id, rows, none) {
  const make = ({ name, href }) =>
    element('div', {}, element('dt', {}, href === undefined ? name : element('a', { href }, name)), element('dd'));
  const fill = (row, { text }) => setText(row.lastElementChild, text);
  setRows(byId(id), rows, ({ key, name }) => key ?? name, make, fill);
  setNote(byId(`${id}-none`), rows.length === 0 && none);
}
