/** What an operator looks at first: failures, consumers that lag, and the streams that stand out. */
import { getJson } from './api.js';
import { byId, element, setRows, setText } from './dom.js';
import { bytes, count, plural, span } from './format.js';
import { addressOf } from './streams.js';

const INTERVAL_MS = 5_000;
const LISTED = 5;

export class Attention {
  #dueAt = 0;
  #consumers = [];

  reset() {
    this.#dueAt = 0;
  }

  async refresh(overview, isCurrent) {
    this.#drawFailures(overview);
    if (performance.now() < this.#dueAt) return;
    const [lags, top] = await Promise.all([getJson('/v1/consumers'), getJson('/v1/overview/streams')]);
    if (!isCurrent()) return;
    this.#dueAt = performance.now() + INTERVAL_MS;
    this.#consumers = lags.consumers;
    this.#drawFailures(overview);
    const behind = lags.consumers.filter(({ lag }) => lag > 0).slice(0, LISTED);
    const streamRow = (name, text) => ({ name, text, href: addressOf(name) });
    draw(
      'behind',
      behind.map((consumer) => consumerRow(consumer, count(consumer.lag))),
      lags.surveyedAt === undefined ? 'Not all streams are checked yet.' : 'No consumer is behind.',
    );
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

  #drawFailures(overview) {
    const ofConsumers = this.#consumers.flatMap((consumer) => {
      const { nextRetryAt, deadLetters } = consumer;
      const texts = [nextRetryAt && 'retrying', deadLetters && plural(deadLetters, 'dead letter')].filter(Boolean);
      return texts.length === 0 ? [] : consumerRow(consumer, texts.join(', '));
    });
    const none = overview.isReadOnly ? "None here. The writer's are unknown." : 'None since the store was opened.';
    draw('failures', [...failuresOf(overview), ...ofConsumers.slice(0, LISTED)], none);
  }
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

function consumerRow({ reference, stream, feed }, text) {
  const href = stream === undefined ? '#/consumers' : addressOf(stream);
  return { name: `${reference} on ${stream ?? `feed ${feed}`}`, text, href };
}

function draw(id, rows, none) {
  const make = ({ name, href }) =>
    element('div', {}, element('dt', {}, href === undefined ? name : element('a', { href }, name)), element('dd'));
  const fill = (row, { text }) => setText(row.lastElementChild, text);
  setRows(byId(id), rows, ({ name }) => name, make, fill);
  byId(`${id}-none`).hidden = rows.length > 0;
  setText(byId(`${id}-none`), none);
}
