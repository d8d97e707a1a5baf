/** What the service keeps: a stream of readings for each device, and a stream of its sums by minute. */
import { setTimeout as sleep } from 'node:timers/promises';

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;
const STREAM_OPTIONS = { ifNew: { retention: { maxAge: '365d' } } };
const LINE_OPTIONS = { timestampField: 'time', timestampUnit: 'ms' };
/** Bounds the rollup's memory, and the work that a crash repeats. */
const READINGS_PER_COMMIT = 10_000;
/** Bounds the memory of a lookup, whatever the size of the readings. */
const LOOKUP_BYTES_MAX = 16 * 1024 * 1024;
/** Lets a round of the rollup cover more readings. */
const PAUSE = 500;
const JSON_LITERAL = /^(-?(0|[1-9]\d*)(\.\d+)?|true|false|null)$/;

/** A query has no types, so `180` matches both the string and the number. A `bigint` keeps a long id exact. */
function valuesOf(texts) {
  const parsed = (text) => (/^-?\d+$/.test(text) ? BigInt(text) : JSON.parse(text));
  return [texts].flat().flatMap((text) => (JSON_LITERAL.test(text) ? [text, parsed(text)] : [text]));
}

export async function openTelemetry(store) {
  // The devices whose readings the rollup has yet to see. After a start, that may be any.
  const streams = await store.streams({ prefix: 'device.' });
  let waiting = new Set(streams.map(({ name }) => name.slice('device.'.length)));
  let rolling = new Set();
  const publishers = new Map();

  return {
    /** Resolves once the lines are durable. `sequence` is the number that the device gave the first one. */
    async ingest(device, sequence, lines) {
      if (!publishers.has(device)) {
        publishers.set(device, (await store.stream(`device.${device}`, STREAM_OPTIONS)).publisher('device'));
      }
      const { records, duplicates } = await publishers.get(device).appendLines(sequence, lines, LINE_OPTIONS);
      waiting.add(device);
      return { records, duplicates };
    },

    /** Takes `since`, `until`, `limit`, and a `where` of text. Returns the lines as they were sent. */
    async readings(device, { where: fields, ...filter }) {
      const where = Object.fromEntries(Object.entries(fields).map(([path, texts]) => [path, valuesOf(texts)]));
      const stream = await store.findStream(`device.${device}`);
      const lines = [];
      let bytes = 0;
      for await (const batch of stream?.readBatches({ ...filter, where, reuse: true }) ?? []) {
        for (const { value } of batch) {
          bytes += value.length;
          if (bytes > LOOKUP_BYTES_MAX) return lines;
          lines.push(value.toString());
        }
      }
      return lines;
    },

    /** Adds up the parts that the rollup has stored. */
    async minutes(device, { since = 0, until = Date.now() }) {
      const stream = await store.findStream(`rollup.${device}`);
      const range = { since: new Date(startOfDay(since)), until: new Date(until) };
      const minutes = new Map();
      for await (const { value } of stream?.json().read(range) ?? []) {
        // JSON stores a sum that has overflowed as null, which must not count as 0.
        for (const [minute, count, sum] of value) add(minutes, minute, count, sum ?? NaN);
      }
      return [...minutes.values()]
        .map(([minute, count, sum]) => ({ time: minute * MINUTE, count, sum }))
        .filter(({ time }) => time >= since && time < until)
        .sort((left, right) => left.time - right.time);
    },

    /** The number of devices whose latest readings `minutes` may not include yet. */
    lag: () => waiting.union(rolling).size,

    /** Adds up a field of the readings until `signal` aborts. */
    async rollUp(field, signal) {
      while (!signal.aborted) {
        rolling = waiting;
        waiting = new Set();
        await rollUp(store, rolling, field);
        rolling.clear();
        await sleep(PAUSE);
      }
    },
  };
}

/** The sums and the offsets that they include are stored together or not at all, so each reading counts once. */
async function rollUp(store, devices, field) {
  let batch = store.batch();
  let readings = 0;
  for (const device of devices) {
    const source = await store.stream(`device.${device}`);
    const target = (await store.stream(`rollup.${device}`, STREAM_OPTIONS)).json();
    for await (const part of source.readBatches({ from: { reference: 'rollup' }, onTrimmed: 'skip', reuse: true })) {
      batch.append(target, sumsOf(part, field)).storeOffset(source, 'rollup', part.nextOffset - 1);
      readings += part.length;
      if (readings < READINGS_PER_COMMIT) continue;
      await batch.commit();
      batch = store.batch();
      readings = 0;
    }
  }
  if (readings > 0) await batch.commit();
}

/** One record for each day, with the totals of its minutes. */
function sumsOf(readings, field) {
  const minutes = new Map();
  for (const { timestamp, value } of readings) {
    const number = JSON.parse(value.toString())[field];
    if (Number.isFinite(number)) add(minutes, Math.floor(timestamp / MINUTE), 1, number);
  }
  const days = Map.groupBy(minutes.values(), ([minute]) => startOfDay(minute * MINUTE));
  return [...days].map(([timestamp, value]) => ({ timestamp, value }));
}

/** A total is `[minute, count, sum]`, with the minute counted from 1970. */
function add(minutes, minute, count, sum) {
  const total = minutes.getOrInsert(minute, [minute, 0, 0]);
  total[1] += count;
  total[2] += sum;
}

function startOfDay(time) {
  return Math.floor(time / DAY) * DAY;
}
