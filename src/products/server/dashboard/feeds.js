/** The feeds of the store, a page at a time. A store without any shows nothing. */
import { getJson } from './api.js';
import { byId, element, onPress, setEnabled, setRows, setText } from './dom.js';
import { bytes, count, UNKNOWN } from './format.js';

/** With PostgreSQL, each feed of a page takes several queries. */
const INTERVAL_MS = 5_000;

export class FeedList {
  #page = 1;
  #dueAt = 0;

  constructor() {
    onPress(byId('feeds-previous'), () => this.#turn(-1));
    onPress(byId('feeds-next'), () => this.#turn(1));
  }

  #turn(step) {
    this.#page = Math.max(1, this.#page + step);
    this.#dueAt = 0;
    document.dispatchEvent(new Event('refresh'));
  }

  async refresh(isCurrent) {
    if (performance.now() < this.#dueAt) return;
    const { feeds, total, page, pages } = await getJson(`/v1/overview/feeds?page=${this.#page}`);
    if (!isCurrent()) return;
    this.#dueAt = performance.now() + INTERVAL_MS;
    this.#page = page;
    byId('feeds-panel').hidden = total === 0;
    setText(byId('feeds-count'), count(total));
    drawPager(page, pages);
    setRows(byId('feeds'), feeds, ({ name }) => name, makeRow, fillRow);
  }
}

function drawPager(page, pages) {
  setEnabled(byId('feeds-previous'), page > 1);
  setEnabled(byId('feeds-next'), page < pages);
  byId('feeds-pager').hidden = pages === 1;
  setText(byId('feeds-page'), `Page ${count(page)} of ${count(pages)}`);
}

function makeRow({ name }) {
  const number = () => element('td', { class: 'number' });
  return element('tr', {}, element('th', { scope: 'row' }, name), element('td'), number(), number(), number());
}

function fillRow(row, { prefix, nextPosition, storedBytes, consumers }) {
  const figures =
    nextPosition === undefined
      ? [UNKNOWN, UNKNOWN, UNKNOWN]
      : [count(nextPosition), bytes(storedBytes), count(consumers)];
  [prefix || '(all streams)', ...figures].forEach((text, index) => setText(row.children[index + 1], text));
}
