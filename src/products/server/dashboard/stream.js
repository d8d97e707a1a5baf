/** One stream: what it holds, who reads it, and its records. */
import { get, streamPathOf } from './api.js';
import { ageOf, fillRetryCells, retryCells, survey } from './consumers.js';
import { byId, setPairs, setRows, setText, element } from './dom.js';
import { bytes, count, plural, span, time } from './format.js';
import { prettyJson } from './json.js';
import { RecordList } from './record-list.js';

export class StreamView {
  name = '';
  #records = new RecordList();

  enter() {
    if (byId('stream-name').textContent !== this.name) this.#clear();
    setText(byId('stream-name'), this.name);
    this.#records.open();
  }

  /** Ends Live's event stream until the next refresh. */
  leave() {
    this.#records.stop();
  }

  #clear() {
    setPairs(byId('about'), []);
    drawMetadata({});
    byId('consumers').replaceChildren();
    this.#records.update(undefined);
  }

  async refresh(isCurrent) {
    const response = await get(streamPathOf(this.name), { history: 'new' }).catch((error) => {
      if (error.status === 404 && isCurrent()) this.#clear();
      throw error;
    });
    const info = await response.json();
    if (!isCurrent() || document.hidden) return;
    drawAbout(info);
    drawMetadata(info.metadata);
    this.#records.update({ ...info, history: response.headers.get('millrace-history') });
    const { consumers, failing = [] } = info.consumers.some(({ lag }) => lag > 0) ? await survey() : info;
    if (isCurrent())
      drawConsumers(
        info.consumers,
        [...consumers, ...failing].filter(({ stream }) => stream === info.name),
      );
  }
}

function drawAbout(info) {
  const { firstOffset, nextOffset } = info;
  const { compression, cleanup, retention, deletionDeadline, keyCompaction = {} } = info.config;
  const { maxBytes, maxAge, deleteWhenEmpty } = retention;
  const limits = [
    ...(maxBytes === undefined ? [] : [bytes(maxBytes)]),
    ...(maxAge === undefined ? [] : [span(maxAge)]),
    ...(deleteWhenEmpty ? ['deleted when empty'] : []),
  ];
  const times = [
    ['Min compaction lag', keyCompaction.minLag],
    ['Max compaction lag', keyCompaction.maxLag],
    ['Tombstone retention', keyCompaction.tombstoneRetention],
  ];
  setPairs(byId('about'), [
    ['Records', count(info.records)],
    ['Offsets', firstOffset < nextOffset ? `${count(firstOffset)} to ${count(nextOffset - 1)}` : 'none'],
    ['Size', bytes(info.userBytes)],
    ['Stored', `${bytes(info.storedBytes)} in ${plural(info.segments, 'segment')}`],
    ['Tracking', bytes(info.trackingBytes)],
    ['Cleanup', cleanup === 'compact' ? 'latest record of each key' : 'by retention'],
    ...times.flatMap(([label, value]) => (value === undefined ? [] : [[label, span(value)]])),
    ['Retention', limits.length === 0 ? 'unlimited' : limits.join(', ')],
    ['Compression', compression],
    ...(deletionDeadline === undefined ? [] : [['Deletion deadline', span(deletionDeadline)]]),
    ...(info.lastTimestamp === undefined ? [] : [['Newest record', `${time(info.lastTimestamp)} UTC`]]),
  ]);
}

function drawMetadata(metadata) {
  const text = JSON.stringify(metadata);
  byId('metadata-panel').hidden = text === '{}';
  setText(byId('metadata'), prettyJson(text) ?? text);
}

/** Only the `surveyed` have ages. */
function drawConsumers(consumers, surveyed) {
  const ages = new Map(surveyed.map(({ reference, oldestUnreadAge }) => [reference, oldestUnreadAge]));
  byId('consumers-empty').hidden = consumers.length > 0;
  const make = ({ reference }) => {
    const number = () => element('td', { class: 'number' });
    return element('tr', {}, element('th', { scope: 'row' }, reference), number(), number(), number(), ...retryCells());
  };
  setRows(
    byId('consumers'),
    consumers,
    ({ reference }) => reference,
    make,
    (row, consumer) => {
      const { offset, lag } = consumer;
      setText(row.children[1], offset < 0 ? 'none' : count(offset));
      setText(row.children[2], count(lag));
      setText(row.children[3], ageOf({ lag, oldestUnreadAge: ages.get(consumer.reference) }));
      fillRetryCells(row, consumer);
    },
  );
}
