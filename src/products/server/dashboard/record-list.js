/** The records of a stream: a page of them, which Live continues. The address always leads back to the same rows. */
import { addressOf, changed, HistoryEntry, visit } from './address.js';
import { describe } from './api.js';
import { byId, element, onPress, setEnabled, setNote, setRows } from './dom.js';
import { count, plural } from './format.js';
import { follow, readRange } from './record-reader.js';
import { recordRow } from './records.js';
import { fillForm, placed, queryOfForm, refusedField, selectionOf, withFixedTimes } from './selection.js';

const PAGE = 25;
/** Live keeps this many rows, and an address that names both ends of a page loads as many. */
const ROWS_MAX = 2_000;
const DRAW_MS = 100;

export class RecordList {
  /** Its info, with its `history` token. */
  #stream;
  /** The last such info since the address was opened, which outlasts a deletion. At first, it is the address's. */
  #seen;
  /** Why the rows were replaced since then. */
  #replaced;
  #entry;
  /** What the address asked for, with fixed times. */
  #query = new URLSearchParams();
  #selection;
  /** Records, and gaps with the number of offsets `skipped`. They stand for the offsets of `#range`, once loaded. */
  #rows = [];
  #range;
  /** Counts from when Live is first ticked. From then on, only Live adds rows. */
  #skipped;
  /** The read or the event stream that is under way: its `controller`, and what the page says meanwhile, as `note`. */
  #work;
  /** Why the last press of Older or Newer has not turned the page. */
  #deadEnd;
  #failure;
  #timer;

  constructor() {
    byId('browse').addEventListener('submit', (event) => {
      event.preventDefault();
      const query = queryOfForm(event.target);
      const startsAtTime = !query.has('from') && (query.has('since') || query.has('until'));
      this.#go(startsAtTime ? placed(query, { after: -1 }) : query);
    });
    onPress(byId('oldest'), () => this.#go(placed(this.#query, { after: -1 })));
    onPress(byId('older'), () => this.#turn(true));
    onPress(byId('newer'), () => this.#turn(false));
    onPress(byId('newest'), () => this.#go(placed(this.#query)));
    byId('view').addEventListener('change', () => {
      byId('records').replaceChildren();
      this.#draw();
    });
    byId('tail').addEventListener('change', () => {
      this.stop();
      this.#query = placed(this.#query);
      this.#skipped ??= 0;
      this.#draw();
      if (!byId('tail').checked) return;
      byId('records-scroll').scrollTop = byId('records-scroll').scrollHeight;
      byId('records-controls').scrollIntoView();
      this.#advance();
    });
  }

  #go(query) {
    visit(query);
    this.open();
    document.dispatchEvent(new Event('refresh'));
  }

  /** Looks for the nearest record first, so that the page is never left for an empty one. */
  #turn(reverse) {
    const range = this.#range;
    if (range === undefined) return;
    byId('tail').checked = false;
    this.stop();
    const { durableOffset } = this.#stream;
    const rest = reverse ? { from: 0, to: Math.min(range.from, durableOffset) } : { from: range.to, to: durableOffset };
    const turn = async (signal) => {
      const { records, edge } = await readRange(this.#source, rest, reverse, 1, signal);
      const offset = records[0]?.offset;
      if (offset !== undefined)
        return this.#go(placed(this.#query, reverse ? { before: offset + 1 } : { after: offset - 1 }));
      range[reverse ? 'from' : 'to'] = edge;
      this.#deadEnd = `No ${reverse ? 'older' : 'newer'} record was found.`;
    };
    void this.#run(turn, 'Loading');
    this.#draw();
  }

  /** Takes the current address. The next `update` loads its records. */
  open() {
    this.#entry = new HistoryEntry();
    const { query } = this.#entry;
    this.#query = withFixedTimes(query);
    fillForm(byId('browse'), query);
    byId('tail').checked = query.has('live');
    this.#seen = query.has('history') ? { history: query.get('history') } : undefined;
    this.#replaced = undefined;
    this.update(undefined);
  }

  stop() {
    this.#work?.controller.abort();
    this.#work = this.#deadEnd = this.#failure = undefined;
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
      const kept = this.#rows.filter(({ offset, skipped = 1 }) => offset + skipped > stream.firstOffset);
      const hasLost = kept.length < this.#rows.length || holesOf(stream) !== holesOf(before);
      if (hasLost && this.#skipped === undefined) this.#range = undefined;
      this.#rows = kept;
    }
    this.#advance();
    this.#draw();
  }

  #advance() {
    if (this.#stream === undefined || this.#work !== undefined || this.#failure?.retryable === false) return;
    void this.#run(async (signal) => {
      this.#selection = selectionOf(this.#query);
      if (this.#range === undefined) await this.#load(this.#selection, signal);
      else if (this.#skipped === undefined && this.#selection.before === undefined) await this.#fill(signal);
      if (byId('tail').checked) await this.#follow(signal);
    });
  }

  async #run(task, note) {
    const controller = new AbortController();
    this.#work = { controller, note };
    const failure = await task(controller.signal).catch((error) => error);
    if (controller.signal.aborted) return;
    this.#failure = failure;
    this.#work = undefined;
    this.#draw();
  }

  get #source() {
    return { ...this.#stream, filter: this.#selection.filter };
  }

  async #load({ from, after, before }, signal) {
    const start = after === undefined ? from : after + 1;
    const reverse = start === undefined;
    const range = { from: start ?? 0, to: Math.min(before ?? Infinity, this.#stream.durableOffset) };
    const wanted = reverse || before === undefined ? PAGE : ROWS_MAX;
    const { records, edge } = await readRange(this.#source, range, reverse, wanted, signal);
    this.#rows = reverse ? records.reverse() : records;
    this.#range = reverse ? { ...range, from: edge } : { ...range, to: edge };
    this.#draw();
  }

  /** A page with room takes the records that were appended since, unless its address names its end. */
  async #fill(signal) {
    const range = this.#range;
    const rest = { from: range.to, to: this.#stream.durableOffset };
    const { records, edge } = await readRange(this.#source, rest, false, PAGE - this.#rows.length, signal);
    if (records.length > 0) this.#deadEnd = undefined;
    this.#rows.push(...records);
    range.to = edge;
  }

  async #follow(signal) {
    const range = this.#range;
    for await (const { row, next, isBehind } of follow(this.#source, range.to, signal)) {
      this.#failure = undefined;
      this.#work.note = isBehind ? 'Live is catching up. Newest leads to the end of the stream.' : undefined;
      this.#skipped += row?.skipped ?? 0;
      range.to = next;
      if (row !== undefined && this.#rows.push(row) > ROWS_MAX) {
        this.#rows.shift();
        range.from = this.#rows[0].offset;
      }
      this.#timer ??= setTimeout(() => this.#draw(), DRAW_MS);
    }
  }

  #draw() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const scroll = byId('records-scroll');
    const isAtEnd = scroll.scrollHeight - scroll.scrollTop - scroll.clientHeight < 2;
    const make = (row) => (isRecord(row) ? recordRow(row, byId('view').value, this.#stream.name) : this.#gapRow(row));
    setRows(byId('records'), this.#rows, ({ offset }) => offset, make);
    scroll.classList.toggle('live', this.#skipped !== undefined);
    scroll.classList.toggle('loading', this.#range === undefined && this.#failure === undefined);
    if (isAtEnd) scroll.scrollTop = scroll.scrollHeight;
    const failure = this.#failure && (refusedField(byId('browse'), this.#failure)?.text ?? describe(this.#failure));
    setNote(byId('records-notice'), failure ?? this.#replaced);
    setNote(byId('records-note'), this.#stream && !this.#failure && this.#note());
    this.#entry?.rewrite(this.#shownQuery());
    if (this.#range === undefined) return;
    setEnabled(byId('older'), this.#range.from > this.#stream.firstOffset);
    setEnabled(byId('newer'), this.#range.to < this.#stream.durableOffset);
  }

  /** The query that shows the same rows later. Of rows with gaps between them, it names those after the last gap. */
  #shownQuery() {
    if (byId('tail').checked) return placed(this.#query, { live: true });
    const rows = this.#rows.slice(0, this.#rows.findLastIndex(isRecord) + 1);
    if (rows.length === 0) return this.#query;
    const end = { before: rows.at(-1).offset + 1, history: this.#stream.history };
    const first = rows[rows.findLastIndex((row) => !isRecord(row)) + 1];
    const hasOwnStart = this.#query.has('from') || this.#query.has('at');
    return hasOwnStart ? changed(this.#query, end) : placed(this.#query, { after: first.offset - 1, ...end });
  }

  #gapRow({ offset, skipped }) {
    const place = { after: offset - 1, before: offset + skipped, history: this.#stream.history };
    const href = addressOf(this.#stream.name, placed(this.#query, place));
    const link = element('a', { href }, `offsets ${count(offset)} to ${count(offset + skipped - 1)}`);
    return element('tr', { class: 'gap' }, element('td', { colspan: 4 }, `${this.#skippedText(skipped)} here: `, link));
  }

  get #isFiltered() {
    return this.#selection.filter.size > 0;
  }

  #skippedText(offsets) {
    const isExact = !this.#isFiltered && holesOf(this.#stream) === 0;
    return `Live skipped ${isExact ? '' : 'up to '}${plural(offsets, 'record')}`;
  }

  #note() {
    if (this.#range === undefined) return 'Loading';
    if (this.#deadEnd !== undefined) return this.#deadEnd;
    if (this.#skipped > 0) return `${this.#skippedText(this.#skipped)} in total.`;
    if (this.#work?.note !== undefined) return this.#work.note;
    const { from, after, before } = this.#selection;
    const { firstOffset, durableOffset } = this.#stream;
    if (from >= durableOffset) return `No record has the offset ${count(from)} yet.`;
    if (from === this.#range.from && from !== this.#rows[0]?.offset) {
      const other = this.#isFiltered ? ', or does not match the filters' : '';
      return `The record at offset ${count(from)} was removed${other}. The page starts after it.`;
    }
    if (before !== undefined && after + 1 < firstOffset)
      return `The records before offset ${count(firstOffset)} were removed.`;
    if (this.#rows.length > 0) return undefined;
    return this.#isFiltered ? 'No records here match the filters.' : 'No records here.';
  }
}

const isRecord = ({ skipped }) => skipped === undefined;

/** What has made offsets name other records, if anything. Up to its first dot, a token identifies the stream. */
function changeBetween(before, now) {
  if (now.history.split('.')[0] !== before.history.split('.')[0]) return 'deleted and created again';
  if (now.history !== before.history || now.durableOffset < before.durableOffset) return 'truncated or rolled back';
  return undefined;
}

/** Offsets within the stream whose records key compaction has removed. */
const holesOf = ({ firstOffset, durableOffset, records }) => Math.max(0, durableOffset - firstOffset - records);
