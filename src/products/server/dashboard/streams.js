/** The list of streams, a page at a time, with the lag of their consumers. */
import { addressOf, changed, HistoryEntry } from './address.js';
import { getJson } from './api.js';
import { byId, element, onPress, setEnabled, setNote, setRows, setText } from './dom.js';
import { bytes, compact, count, plural, UNKNOWN } from './format.js';

const PAGE = 50;
/** A search scans all names, so it is repeated only after this many times its duration. */
const REST_FACTOR = 20;
const CONSUMERS_SHOWN = 4;
const LABELS = ['records', 'records/s', 'size', 'stored'];

export class StreamList {
  #entry;
  #text = '';
  /** The `after` of every page up to this one, without the first. */
  #trail = [];
  /** Set once the page has arrived; `next` is the `after` of the following one, and `dueAt` the time to ask again. */
  #shown;
  /** Next offset and time of the last look at each stream of the page, for rates. */
  #seen = new Map();

  constructor() {
    let timer;
    byId('filter').addEventListener('input', () => {
      clearTimeout(timer);
      timer = setTimeout(() => this.#search(), 150);
    });
    onPress(byId('streams-first'), () => this.#turn([]));
    onPress(byId('streams-previous'), () => this.#turn(this.#trail.slice(0, -1)));
    onPress(byId('streams-next'), () => {
      // Where the next page starts is known only once this one has arrived.
      if (this.#shown?.next !== undefined) this.#turn([...this.#trail, this.#shown.next]);
    });
  }

  /** Takes the search of the current address. */
  enter() {
    this.#entry = new HistoryEntry();
    const text = this.#entry.query.get('search') ?? '';
    if (text !== this.#text) this.#trail = [];
    this.#text = byId('filter').value = text;
    this.#reset();
  }

  #search() {
    this.#text = byId('filter').value.trim();
    this.#entry.rewrite(changed([], { search: this.#text }));
    this.#turn([]);
  }

  #turn(trail) {
    this.#trail = trail;
    this.#reset();
    document.dispatchEvent(new Event('refresh'));
  }

  /** What was seen a while ago says nothing of the rate now. */
  #reset() {
    this.#seen.clear();
    this.#shown = undefined;
  }

  forgetRates() {
    this.#seen.clear();
    for (const row of byId('streams').children) setText(row.children[2], UNKNOWN);
  }

  async refresh(isCurrent, hasRates) {
    if (!isCurrent() || performance.now() < this.#shown?.dueAt) return;
    const begun = performance.now();
    const query = new URLSearchParams({ details: 'true', limit: String(PAGE) });
    if (this.#text !== '') query.set('search', this.#text);
    if (this.#trail.length > 0) query.set('after', this.#trail.at(-1));
    const { streams, total, matches, next } = await getJson(`/v1/streams?${query}`);
    if (!isCurrent()) return;
    const now = performance.now();
    this.#shown = { next, dueAt: this.#text === '' ? 0 : now + REST_FACTOR * (now - begun) };
    setText(byId('streams-count'), matches === undefined ? count(total) : `${count(matches)} of ${count(total)}`);
    setNote(byId('streams-empty'), streams.length === 0 && this.#emptyText());
    drawPager(this.#trail.length, next !== undefined);
    setRows(
      byId('streams'),
      streams,
      ({ name }) => name,
      makeRow,
      (row, stream) => {
        fillRow(row, stream, hasRates ? this.#rate(stream, now) : undefined);
      },
    );
  }

  #emptyText() {
    if (this.#trail.length > 0) return 'No more streams.';
    return this.#text === '' ? 'No streams yet.' : `No stream has “${this.#text}” in its name.`;
  }

  #rate({ name, nextOffset, epoch }, now) {
    const before = this.#seen.get(name);
    this.#seen.set(name, { nextOffset, epoch, at: now });
    if (before === undefined || now === before.at) return undefined;
    // The stream was truncated, or deleted and created again.
    if (epoch !== before.epoch || nextOffset < before.nextOffset) return undefined;
    return ((nextOffset - before.nextOffset) / (now - before.at)) * 1_000;
  }
}

function drawPager(pagesBefore, hasNext) {
  setEnabled(byId('streams-first'), pagesBefore > 0);
  setEnabled(byId('streams-previous'), pagesBefore > 0);
  setEnabled(byId('streams-next'), hasNext);
  byId('streams-pager').hidden = pagesBefore === 0 && !hasNext;
  setText(byId('streams-page'), `Page ${count(pagesBefore + 1)}`);
}

function makeRow({ name }) {
  // Where there is no room for columns, each figure carries its name.
  const cells = LABELS.map((label) => element('td', { class: 'number', 'data-label': label }));
  cells.push(element('td', { class: 'lags' }));
  return element('tr', {}, element('th', { scope: 'row' }, element('a', { href: addressOf(name) }, name)), ...cells);
}

function fillRow(row, { records, userBytes, storedBytes, consumers }, rate) {
  const texts = [count(records), rate === undefined ? UNKNOWN : compact(rate), bytes(userBytes), bytes(storedBytes)];
  texts.forEach((text, index) => setText(row.children[index + 1], text));
  const shown = [...consumers].sort((left, right) => right.lag - left.lag).slice(0, CONSUMERS_SHOWN);
  const lags = row.lastElementChild;
  setRows(
    lags,
    shown,
    ({ reference }) => reference,
    makeLag,
    (node, { lag, overtaken }) => {
      const tone = lag === 0 && !overtaken ? 'good' : 'none';
      if (node.lastElementChild.dataset.tone !== tone) node.lastElementChild.dataset.tone = tone;
      setText(node.lastElementChild, overtaken ? `${compact(lag)}, overtaken` : compact(lag));
    },
  );
  const more = consumers.length - shown.length;
  lags.title = more > 0 ? `and ${plural(more, 'more consumer')}` : '';
}

function makeLag({ reference }) {
  return element('span', { class: 'lag' }, element('span', {}, reference), ' ', element('b'));
}
