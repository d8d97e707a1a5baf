/** The store as a whole: what comes in, how fast it is durable, what is on disk, and the list of streams. */
import { getJson } from './api.js';
import { Attention } from './attention.js';
import { Chart } from './chart.js';
import { byId, element, setBar, setNote, setPairs, setRows, setText } from './dom.js';
import { FeedList } from './feeds.js';
import { bytes, compact, count, duration, plural, span, UNKNOWN } from './format.js';
import { StreamList } from './streams.js';

const SAMPLES_MAX = 300;
const JOB_NAMES = { merge: 'merges', rewrite: 'rewrites', keyCompaction: 'key', chunkCompaction: 'chunk' };

export class Overview {
  #samples = [];
  #latest;
  #ingest = new Chart(byId('ingest-chart'), {
    label: 'Records appended per second',
    series: [{ key: 'rate', name: '', tone: 'one', isArea: true }],
    format: (value) => `${compact(value)}/s`,
    least: 10,
  });
  #latency = new Chart(byId('latency-chart'), {
    label: 'Time until an append is durable',
    series: [
      { key: 'p99', name: 'p99', tone: 'two' },
      { key: 'p50', name: 'p50', tone: 'one' },
    ],
    format: duration,
    least: 2,
  });
  #attention = new Attention();
  #streams = new StreamList();
  #feeds = new FeedList();

  enter() {
    this.#attention.reset();
    this.#streams.enter();
  }

  /** State and facts, which every view shows. */
  async refreshHead(setState) {
    let overview = await getJson(`/v1/overview?since=${this.#samples.at(-1)?.sequence ?? 0}`);
    // A server that was started anew counts from the beginning.
    if (overview.startedAt !== this.#latest?.startedAt && this.#samples.length > 0) {
      overview = await getJson('/v1/overview');
      this.#samples = [];
    }
    // Refreshes may overlap.
    const added = overview.samples.filter(({ sequence }) => sequence > (this.#samples.at(-1)?.sequence ?? 0));
    this.#samples = [...this.#samples, ...added].slice(-SAMPLES_MAX);
    this.#latest = overview;
    drawScope(overview);
    const { version, isReadOnly, uptime, wal, objects } = overview;
    setText(byId('facts'), `${version} · up ${span(uptime)} · ${plural(objects.streams, 'stream')}`);
    if (wal?.failure !== undefined) setState('failed', `Appends refused: ${wal.failure}`);
    else if (isReadOnly) setState('read', 'Live, read-only');
    else setState('live', 'Live');
  }

  async refresh(isCurrent) {
    const overview = this.#latest;
    if (overview.isReadOnly) this.#drawActivity([], 'Unknown: only the writing process sees appends.');
    else if (this.#samples.length === 0) this.#drawActivity([], 'Unknown until the first sample.');
    else this.#drawActivity(this.#samples);
    drawRing(overview);
    drawGenerations(overview.generations);
    drawCompaction(overview);
    await Promise.all([
      getJson('/v1/disk').then((disk) => drawDisk(overview, disk)),
      this.#attention.refresh(overview, isCurrent),
      this.#streams.refresh(isCurrent, !overview.isReadOnly),
    ]);
    await this.#feeds.refresh(isCurrent);
  }

  /** Takes back what is said of the present moment. */
  lose() {
    this.#drawActivity([], 'Unknown: no current data from the server.');
    byId('slots').hidden = true;
    setPairs(byId('ring'), [['Slots in use', UNKNOWN]]);
    setPairs(byId('compaction'), [['State', UNKNOWN]]);
    this.#attention.lose();
    this.#streams.forgetRates();
  }

  /** `unknown`: why there are no samples. */
  #drawActivity(samples, unknown) {
    const points = samples.map((sample) => ({ ...sample, rate: (sample.records / sample.interval) * 1_000 }));
    this.#ingest.set(points, unknown);
    this.#latency.set(points, unknown);
    const last = points.at(-1);
    const show = (id, textOf) => setText(byId(id), last === undefined ? UNKNOWN : textOf(last));
    show('ingest-rate', ({ rate }) => compact(rate));
    show('ingest-bytes', ({ userBytes, interval }) => bytes((userBytes / interval) * 1_000));
    show('latency-p50', ({ p50 }) => duration(p50));
    show('latency-p99', ({ p99 }) => duration(p99));
    for (const unit of document.querySelectorAll('.unit')) unit.hidden = last === undefined;
  }
}

/** Says what the figures leave out. The server counts only the appends of its own thread. */
function drawScope({ isReadOnly, isShared, producers }) {
  const own = isShared ? 'process' : producers.length > 0 ? 'thread' : undefined;
  const others = isShared ? 'Other processes' : 'Producer threads';
  let note = '';
  if (isReadOnly) note = 'Read-only: ingest, latency and the ring are known only to the writer.';
  else if (own !== undefined)
    note = `${others} may also write to this store: their ingest, latency and rings are unknown here.`;
  setNote(byId('scope'), note);
  const suffix = isReadOnly || own === undefined ? '' : ` of this ${own}`;
  setText(byId('ingest-title'), `Ingest${suffix}`);
  setText(byId('latency-title'), `Ack latency${suffix}`);
  setText(byId('ring-title'), `Ring${suffix}`);
}

function drawRing({ ring, wal, flush, isReadOnly }) {
  byId('slots').hidden = ring === undefined;
  if (ring === undefined) {
    setPairs(byId('ring'), [isReadOnly ? ['Slots in use', UNKNOWN] : ['Ring', 'none']]);
    return;
  }
  const slots = byId('slots');
  while (slots.children.length > ring.slots) slots.lastElementChild.remove();
  while (slots.children.length < ring.slots) slots.append(element('i'));
  [...slots.children].forEach((slot, index) => {
    slot.dataset.tone = index < ring.slotsInUse ? 'one' : 'none';
  });
  const isFull = ring.queuedBytes > 0;
  setPairs(byId('ring'), [
    ['Slots in use', `${ring.slotsInUse} of ${ring.slots}`, ring.slotsInUse === ring.slots ? 'warn' : undefined],
    ['Slot size', bytes(ring.slotBytes)],
    ['Queued', isFull ? bytes(ring.queuedBytes) : 'none', isFull ? 'warn' : undefined],
    ['WAL writes', wal === undefined ? 'no WAL' : wal.mode],
    ['Flushes', `${flush.running} running, ${flush.waiting} waiting`],
    ['Flushed', flush.records === 1 ? '1 record' : `${compact(flush.records)} records`],
  ]);
}

function drawDisk({ objects, compaction }, { walBytes, totalBytes }) {
  // As `millrace_dead_bytes`, which is known once compaction has looked. `objects.liveBytes` leaves out footers.
  const dead = compaction?.survey?.deadBytes;
  const live = Math.max(0, objects.committedBytes - (dead ?? 0));
  const total = objects.committedBytes + objects.deletingBytes;
  const share = (value) => (total === 0 ? 0 : value / total);
  setBar(byId('disk-bar'), [
    { share: share(live), tone: 'one' },
    { share: share(dead ?? 0), tone: 'two' },
    { share: share(objects.deletingBytes), tone: 'three' },
  ]);
  setPairs(byId('disk'), [
    [dead === undefined ? 'In use' : 'Live', bytes(live), 'one'],
    ['Dead, until rewritten', dead === undefined ? UNKNOWN : bytes(dead), 'two'],
    ['Pending deletion', bytes(objects.deletingBytes), 'three'],
    ['All segments', bytes(total)],
    ...(walBytes === undefined ? [] : [['WAL', bytes(walBytes)]]),
    ['Total', bytes(totalBytes)],
  ]);
}

function drawGenerations(generations) {
  const rows = generations.length > 0 ? generations : [{ generation: 0, objects: 0, bytes: 0 }];
  const make = () => {
    const number = () => element('td', { class: 'number' });
    return element('tr', {}, element('th', { scope: 'row' }), number(), number());
  };
  setRows(
    byId('generations'),
    rows,
    ({ generation }) => generation,
    make,
    (row, item) => {
      const merged = item.generation === 1 ? 'Merged' : `Merged, ${item.generation}`;
      const name = item.generation === 0 ? 'Appended' : item.isCompacted ? 'Key-compacted' : merged;
      [name, count(item.objects), bytes(item.bytes)].forEach((text, index) => setText(row.children[index], text));
    },
  );
}

function drawCompaction({ compaction, objects }) {
  if (compaction === undefined) {
    setPairs(byId('compaction'), [['Running jobs', count(objects.jobs)]]);
    return;
  }
  const { jobs, running, paused, readBytes, writtenBytes, recordsDropped, failures, lastError } = compaction;
  const done = Object.entries(jobs).filter(([, number]) => number > 0);
  setPairs(byId('compaction'), [
    ['State', paused ? 'paused' : running > 0 ? plural(running, 'job') : 'idle', paused ? 'warn' : undefined],
    ['Done', done.map(([kind, number]) => `${count(number)} ${JOB_NAMES[kind] ?? kind}`).join(', ') || 'nothing yet'],
    ['Read', bytes(readBytes)],
    ['Written', bytes(writtenBytes)],
    ['Records dropped', count(recordsDropped)],
    ['Failures', failures === 0 ? 'none' : `${count(failures)}, ${lastError}`, failures > 0 ? 'warn' : undefined],
  ]);
}
