/**
 * The search across streams, newest first. The server answers a page at a time, and this view asks for the next one
 * until it has enough rows. The address names the first row and the number of rows, so it leads back to the same ones.
 */
import { changed, HistoryEntry, visit } from './address.js';
import { describe, get, linesOf } from './api.js';
import { byId, element, onPress, setEnabled, setNote, setText } from './dom.js';
import { plural, time } from './format.js';
import { PREVIEW_BYTES } from './record-reader.js';
import { recordRow } from './records.js';
import { fillForm, filterOf, queryOfForm, refusedField, withFixedTimes } from './selection.js';

const PAGE = 100;
/** Beyond this many rows, More goes on at a new address. */
const ROWS_MAX = 2_000;

export class SearchView {
  name = 'Search';
  #entry;
  /** What the address asked for, with fixed times. */
  #query = new URLSearchParams();
  /** The positions of the rows. */
  #rows = [];
  /** The parameters with which the server goes on, or `undefined` once the search is complete. */
  #next;
  /** The timestamp down to which the server has looked. */
  #reached;
  /** Is set while the search runs. */
  #controller;
  /** Whether Stop, a failure or another view has ended the search before it had enough rows. */
  #isStopped = false;
  /** The link by which the user has last left the rows. */
  #followed;

  constructor() {
    byId('search-form').addEventListener('submit', (event) => {
      event.preventDefault();
      // The limit also tells a search without filters from the empty page.
      this.#go(changed(queryOfForm(event.target), { limit: PAGE }));
    });
    onPress(byId('search-stop'), () => this.stop());
    onPress(byId('search-more'), () => {
      if (this.#rows.length < ROWS_MAX) void this.#run(this.#rows.length + PAGE);
      else this.#go(changed(this.#query, { after: positionText(this.#rows.at(-1)), limit: PAGE }));
    });
    byId('found').addEventListener('click', ({ target }) => (this.#followed = target.closest('a')));
  }

  /** A search can take long, so a user who comes back to its address finds the rows as they were. */
  enter() {
    const entry = new HistoryEntry();
    if (this.#rows.length === 0 || String(entry.query) !== String(this.#shownQuery())) return this.#open();
    this.#entry = entry;
    this.#followed?.focus();
  }

  /** The rows change only when the user asks. */
  refresh() {}

  stop() {
    if (this.#controller === undefined) return;
    this.#controller.abort();
    this.#controller = undefined;
    this.#isStopped = true;
    this.#draw();
  }

  #go(query) {
    visit(query);
    this.#open();
  }

  #open() {
    this.#controller?.abort();
    this.#controller = this.#reached = this.#followed = undefined;
    this.#entry = new HistoryEntry();
    const { query } = this.#entry;
    this.#query = withFixedTimes(query);
    this.#rows = [];
    this.#next = changed([], { after: query.get('after') });
    showFailure(undefined);
    fillForm(byId('search-form'), query);
    byId('found').replaceChildren();
    byId('search-results').hidden = query.size === 0;
    byId('search-start').hidden = !query.has('after');
    const limit = Number.parseInt(query.get('limit'), 10);
    if (query.size > 0) void this.#run(limit > 0 ? limit : PAGE);
  }

  /** Goes on until there are `wanted` rows. */
  async #run(wanted) {
    const { signal } = (this.#controller = new AbortController());
    const limit = Math.min(wanted, ROWS_MAX);
    this.#isStopped = false;
    showFailure(undefined);
    try {
      while (this.#next !== undefined && this.#rows.length < limit) {
        this.#draw();
        await this.#addPage(limit - this.#rows.length, signal);
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#isStopped = true;
      showFailure(error);
    }
    this.#controller = undefined;
    this.#draw();
  }

  async #addPage(limit, signal) {
    const own = { prefix: this.#query.get('prefix'), reverse: true, preview: PREVIEW_BYTES, limit };
    const parameters = changed(filterOf(this.#query), { ...own, ...Object.fromEntries(this.#next) });
    const response = await get(`/v1/search?${parameters}`, { signal });
    const records = await linesOf(response);
    signal.throwIfAborted();
    const { headers } = response;
    const hasMore = headers.get('millrace-more') === 'true';
    this.#next = hasMore ? new URLSearchParams(headers.get('millrace-next')) : undefined;
    this.#reached = hasMore ? Number(headers.get('millrace-reached')) : undefined;
    this.#rows.push(...records.map(({ timestamp, stream, offset }) => ({ timestamp, stream, offset })));
    byId('found').append(...records.map(foundRow));
  }

  #draw() {
    const isRunning = this.#controller !== undefined;
    setEnabled(byId('search-stop'), isRunning);
    setEnabled(byId('search-more'), !isRunning && this.#next !== undefined);
    setText(byId('search-status'), this.#status());
    const progress = byId('search-progress');
    progress.hidden = !isRunning;
    // Without a value, the bar shows only that the search is under way.
    const share = isRunning ? this.#shareSearched() : NaN;
    if (Number.isFinite(share)) progress.value = share;
    else progress.removeAttribute('value');
    this.#entry.rewrite(this.#shownQuery());
  }

  #status() {
    const found = plural(this.#rows.length, 'record');
    if (this.#next === undefined)
      return this.#rows.length === 0 ? 'No record matches.' : `${found}. There are no more.`;
    const soFar = this.#reached === undefined ? found : `${found}, back to ${time(this.#reached)} UTC`;
    if (this.#controller !== undefined) return `Searching: ${soFar}.`;
    return this.#isStopped ? `Stopped: ${soFar}. More goes on from there.` : `${soFar}. More may follow.`;
  }

  /** The part of the time range that the server has looked at. It is `NaN` without a start, or before an answer. */
  #shareSearched() {
    if (this.#reached === undefined) return NaN;
    const filter = filterOf(this.#query);
    const end = filter.has('until') ? Date.parse(filter.get('until')) : Date.now();
    return (end - this.#reached) / (end - Date.parse(filter.get('since')));
  }

  #shownQuery() {
    const [first] = this.#rows;
    if (first === undefined) return this.#query;
    // The server leaves out the record that `after` names, so this names the position just before the first row.
    const after = positionText({ ...first, offset: first.offset + 1 });
    return changed(this.#query, { after, limit: this.#rows.length });
  }
}

const positionText = ({ timestamp, offset, stream }) => `${timestamp}:${offset}:${stream}`;

function foundRow(record) {
  const row = recordRow(record, 'auto', record.stream);
  row.querySelector('a').prepend(element('span', {}, record.stream), ' ');
  return row;
}

/** Shows an error below the field that it refuses, or else below the form. Without an error, it shows none. */
function showFailure(error) {
  const form = byId('search-form');
  const notice = byId('search-notice');
  const { input, text } = (error && refusedField(form, error)) ?? { text: error && describe(error) };
  for (const each of form.querySelectorAll('input')) {
    each.ariaInvalid = each === input ? 'true' : null;
    each.ariaDescribedByElements = each === input ? [notice] : null;
  }
  (input?.closest('.browse') ?? byId('search-filters')).after(notice);
  setNote(notice, text);
  // More would only be refused again.
  if (error?.status === 400) byId('search-results').hidden = true;
  if (form.contains(document.activeElement)) input?.focus();
}
