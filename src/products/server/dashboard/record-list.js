/** The records of a stream: a page of them, which Live continues with the server's event stream. */
import { describe, eventsOf, get, linesOf } from './api.js';
import { byId, element, setNote, setRows } from './dom.js';
import { count, plural } from './format.js';
import { recordRow } from './records.js';
import { selectionOf, withoutBlanks } from './selection.js';

const PAGE = 25;
/** Bytes of a key or value that are asked for: more is told of, not shown. */
const PREVIEW_BYTES = 4_096;
/** Live keeps this many rows, and skips ahead once it is this many offsets behind. */
const ROWS_MAX = 1_000;
/** Live asks for this many records at most once a round, so that a busy stream costs neither side more. */
const ROUND_RECORDS = 250;
const ROUND_MS = 1_000;
const DRAW_MS = 100;

export class RecordList {
  /** Its info, with its `path` and its `history` token. */
  #stream;
  /** The last such info since the address was opened, which outlasts a deletion. */
  #seen;
  /** Why the rows were replaced since then. */
  #replaced;
  #fields = {};
  #selection;
  /** Records, and gaps with the number of offsets `skipped`. They stand for the offsets of `#range`, once loaded. */
  #rows = [];
  #range;
  /** Counts from when Live is first ticked. From then on, only Live adds rows. */
  #skipped;
  /** Aborts the read or the event stream that is under way. */
  #work;
  #failure;
  #timer;

  constructor() {
    const filters = () => ({ ...this.#fields, from: '', after: '', before: '' });
    byId('browse').addEventListener('submit', (event) => {
      event.preventDefault();
      const fields = Object.fromEntries(new FormData(event.target));
      this.#go(!fields.from && (fields.since || fields.until) ? { ...fields, after: -1 } : fields);
    });
    byId('oldest').addEventListener('click', () => this.#go({ ...filters(), after: -1 }));
    byId('older').addEventListener('click', () => this.#go({ ...filters(), before: this.#range?.from }));
    byId('newer').addEventListener('click', () => this.#go({ ...filters(), after: this.#range && this.#range.to - 1 }));
    byId('newest').addEventListener('click', () => this.#go(filters()));
    byId('view').addEventListener('change', () => {
      byId('records').replaceChildren();
      this.#draw();
    });
    byId('tail').addEventListener('change', () => {
      this.stop();
      if (!byId('tail').checked) return;
      this.#skipped ??= 0;
      this.#draw();
      byId('records-scroll').scrollTop = byId('records-scroll').scrollHeight;
      byId('records-controls').scrollIntoView();
      void this.#advance();
    });
  }

  #go(fields) {
    const query = new URLSearchParams(withoutBlanks(fields));
    window.history.pushState(null, '', `${location.hash.split('?')[0]}${query.size > 0 ? '?' : ''}${query}`);
    this.open(query);
    document.dispatchEvent(new Event('refresh'));
  }

  /** Takes the query of the address. The next `update` loads its records. */
  open(query) {
    this.#fields = Object.fromEntries(query);
    for (const input of byId('browse').querySelectorAll('input')) input.value = this.#fields[input.name] ?? '';
    byId('tail').checked = false;
    this.#seen = this.#replaced = undefined;
    this.update(undefined);
  }

  stop() {
    this.#work?.abort();
    this.#work = undefined;
    this.#failure = undefined;
  }

  /** Takes the stream as it is now, or `undefined` for none. */
  update(stream) {
    const before = this.#stream;
    this.#stream = stream;
    const change = stream && this.#seen && changeBetween(this.#seen, stream);
    this.#seen = stream ?? this.#seen;
    if (change) this.#replaced = `The stream was ${change}. These rows replace the earlier ones.`;
    if (stream === undefined || before === undefined || change) {
      this.stop();
      this.#rows = [];
      this.#range = undefined;
      this.#skipped = byId('tail').checked ? 0 : undefined;
    } else {
      const kept = this.#rows.filter(({ offset }) => offset >= stream.firstOffset);
      const hasLost = kept.length < this.#rows.length || holesOf(stream) !== holesOf(before);
      if (hasLost && this.#skipped === undefined) this.#range = undefined;
      this.#rows = kept;
    }
    void this.#advance();
    this.#draw();
  }

  async #advance() {
    if (this.#stream === undefined || this.#work !== undefined || this.#failure?.retryable === false) return;
    const { signal } = (this.#work = new AbortController());
    try {
      this.#selection = selectionOf(this.#fields);
      if (this.#range === undefined) await this.#load(this.#selection, signal);
      else if (this.#skipped === undefined) await this.#fill(signal);
      if (byId('tail').checked) await this.#follow(signal);
    } catch (error) {
      if (!signal.aborted) this.#failure = error;
    }
    if (signal.aborted) return;
    this.#work = undefined;
    this.#draw();
  }

  async #load({ from, after, before = Infinity }, signal) {
    const { durableOffset } = this.#stream;
    const start = from ?? (after === undefined ? undefined : after + 1);
    const range = { from: start ?? 0, to: Math.min(before, durableOffset) };
    const { records, edge } = await this.#read(range, start === undefined, PAGE, signal);
    if (before < durableOffset && start === undefined && records.length < PAGE)
      return this.#load({ after: -1 }, signal);
    this.#rows = start === undefined ? records.reverse() : records;
    this.#range = start === undefined ? { ...range, from: edge } : { ...range, to: edge };
    this.#draw();
  }

  /** A page with room takes the records that were appended since. */
  async #fill(signal) {
    const range = this.#range;
    const rest = { from: range.to, to: this.#stream.durableOffset };
    const { records, edge } = await this.#read(rest, false, PAGE - this.#rows.length, signal);
    this.#rows.push(...records);
    range.to = edge;
  }

  /** `edge` is where the read has stopped. The server ends a page early if few records match. */
  async #read({ from, to }, reverse, wanted, signal) {
    const records = [];
    let edge = reverse ? to : from;
    while (records.length < wanted && (reverse ? edge > from : edge < to)) {
      const place = reverse ? { reverse, before: edge } : { from: edge, to };
      const response = await this.#ask('records', { ...place, limit: wanted - records.length }, signal);
      records.push(...(await linesOf(response)));
      signal.throwIfAborted();
      const next = response.headers.get('millrace-next')?.split('=')[1];
      if (response.headers.get('millrace-more') === 'false') edge = reverse ? from : to;
      else edge = Number(next ?? records.at(-1).offset + (reverse ? 0 : 1));
    }
    return { records, edge };
  }

  /** The token makes the server refuse, instead of answering with the records of another stream. */
  async #ask(route, parameters, signal) {
    const { path, history } = this.#stream;
    const all = { ...parameters, ...this.#selection.filter, preview: PREVIEW_BYTES, onTrimmed: 'skip' };
    const response = await get(`${path}/${route}?${new URLSearchParams(all)}`, { history, signal });
    this.#failure = undefined;
    return response;
  }

  async #follow(signal) {
    const range = this.#range;
    while (!signal.aborted) {
      const round = new Promise((resolve) => setTimeout(resolve, ROUND_MS));
      const response = await this.#ask('follow', { from: range.to, limit: ROUND_RECORDS }, signal);
      for await (const { name, data } of eventsOf(response)) {
        signal.throwIfAborted();
        const { durableOffset } = this.#stream;
        if (name === 'skipped') this.#skipTo(data.to);
        else if (name !== 'end') this.#add(data, data.offset + 1);
        else if (durableOffset - range.to > ROWS_MAX) this.#skipTo(durableOffset - PAGE);
      }
      await round;
    }
  }

  #skipTo(next) {
    const offset = this.#range.to;
    this.#skipped += next - offset;
    this.#add({ offset, skipped: next - offset }, next);
  }

  #add(row, next) {
    this.#range.to = next;
    if (this.#rows.push(row) > ROWS_MAX) this.#range.from = this.#rows.shift().offset + 1;
    this.#timer ??= setTimeout(() => this.#draw(), DRAW_MS);
  }

  #draw() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const scroll = byId('records-scroll');
    const isAtEnd = scroll.scrollHeight - scroll.scrollTop - scroll.clientHeight < 2;
    const make = (row) =>
      row.skipped === undefined
        ? recordRow(row, byId('view').value, this.#stream)
        : element('tr', { class: 'gap' }, element('td', { colspan: 4 }, `${this.#skippedText(row.skipped)} here.`));
    setRows(byId('records'), this.#rows, ({ offset }) => offset, make);
    scroll.classList.toggle('live', this.#skipped !== undefined);
    scroll.classList.toggle('loading', this.#range === undefined && this.#failure === undefined);
    if (isAtEnd) scroll.scrollTop = scroll.scrollHeight;
    // The server names the field as its parameter.
    const failure = this.#failure && describe(this.#failure).replace(/^where/, 'Field');
    setNote(byId('records-notice'), failure ?? this.#replaced);
    setNote(byId('records-note'), this.#stream && !this.#failure && this.#note());
    // A disabled button loses the focus, so a page that is loading leaves them alone.
    if (this.#range === undefined) return;
    byId('older').disabled = this.#range.from <= this.#stream.firstOffset;
    byId('newer').disabled = this.#range.to >= this.#stream.durableOffset;
  }

  get #isFiltered() {
    return Object.keys(this.#selection.filter).length > 0;
  }

  #skippedText(offsets) {
    const isExact = !this.#isFiltered && holesOf(this.#stream) === 0;
    return `Live skipped ${isExact ? '' : 'up to '}${plural(offsets, 'record')}`;
  }

  #note() {
    if (this.#range === undefined) return 'Loading';
    if (this.#skipped > 0) return `${this.#skippedText(this.#skipped)} in total.`;
    const { from } = this.#selection;
    if (from >= this.#stream.durableOffset) return `No record has the offset ${count(from)} yet.`;
    if (from === this.#range.from && from !== this.#rows[0]?.offset) {
      const other = this.#isFiltered ? ', or does not match the filters' : '';
      return `The record at offset ${count(from)} was removed${other}. The page starts after it.`;
    }
    if (this.#rows.length > 0) return undefined;
    return this.#isFiltered ? 'No records here match the filters.' : 'No records here.';
  }
}

/** What has made offsets name other records, if anything. Up to its first dot, a token identifies the stream. */
function changeBetween(before, now) {
  if (now.history.split('.')[0] !== before.history.split('.')[0]) return 'deleted and created again';
  if (now.history !== before.history || now.durableOffset < before.durableOffset) return 'truncated or rolled back';
  return undefined;
}

/** Offsets within the stream whose records key compaction has removed. */
const holesOf = ({ firstOffset, durableOffset, records }) => Math.max(0, durableOffset - firstOffset - records);
