/** What the service keeps: a stream of readings for each device, and a stream of its sums by minute. */
import { setTimeout as sleep } from 'node:timers/promises';

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;
const LINE_OPTIONS = { timestampField: 'time', timestampUnit: 'ms' };
/** Bounds the rollup's memory, and the work that a crash repeats. */
const READINGS_PER_COMMIT = 10_000;

export async function openTelemetry(store) {
  const feed = await store.feed('devices', { prefix: 'device.' });
  return {
    /** Resolves once the lines are durable. `sequence` is the number that the device gave the first one. */
    async ingest(device, sequence, lines) {
      const stream = await streamOf(store, `device.${device}`);
      const { records, duplicates } = await stream.publisher('device').appendLines(sequence, lines, LINE_OPTIONS);
      return { records, duplicates };
    },

    /** Takes `since`, `until`, `where` and `limit`. Returns the lines as they were sent. */
    async readings(device, filter) {
      const stream = await store.findStream(`device.${device}`);
      return Array.fromAsync(stream?.read(filter) ?? [], ({ value }) => String(value));
    },

    /** Adds up the parts that the rollup has stored. */
    async minutes(device, { since = 0, until = Date.now() }) {
      const stream = await store.findStream(`rollup.${device}`);
      const minutes = new Map();
      for await (const { value } of stream?.json().read({ since: startOfDay(since), until }) ?? []) {
        for (const [minute, count, sum] of value) add(minutes, minute, count, sum);
      }
      return [...minutes.values()]
        .map(([minute, count, sum]) => ({ time: minute * MINUTE, count, sum }))
        .filter(({ time }) => time >= since && time < until)
        .sort((left, right) => left.time - right.time);
    },

    /** The number of readings that `minutes` does not include yet. */
    async lag() {
      return (await feed.info()).nextPosition - ((await feed.queryOffset('rollup')) ?? -1) - 1;
    },

    /** Adds up a field of the readings until `signal` aborts. */
    rollUp: (field, signal) => rollUp(store, feed, field, signal),
  };
}

async function rollUp(store, feed, field, signal) {
  // Only what came since the last commit is in memory.
  const devices = new Map();
  let readings = 0;
  let position;

  // The sums and the position that they include are stored together or not at all, so each reading counts once.
  async function commit() {
    if (readings === 0) return;
    const batch = store.batch();
    for (const [name, minutes] of devices) {
      const stream = await streamOf(store, name.replace('device.', 'rollup.'));
      const days = Map.groupBy(minutes.values(), ([minute]) => startOfDay(minute * MINUTE));
      const records = [...days].map(([timestamp, value]) => ({ timestamp, value }));
      batch.append(stream.json(), records);
    }
    await batch.storeOffset(feed, 'rollup', position).commit();
    devices.clear();
    readings = 0;
  }

  // The pause lets the next commit cover more readings.
  const onCaughtUp = () => commit().then(() => sleep(50));
  const options = { from: { reference: 'rollup' }, follow: true, onCaughtUp, signal };
  try {
    for await (const batch of feed.json().readBatches(options)) {
      for (const { stream, timestamp, value } of batch) {
        if (!Number.isFinite(value[field])) continue;
        const minutes = devices.getOrInsertComputed(stream, () => new Map());
        add(minutes, Math.floor(timestamp / MINUTE), 1, value[field]);
      }
      position = batch.nextPosition - 1;
      readings += batch.length;
      if (readings >= READINGS_PER_COMMIT) await commit();
    }
  } catch (error) {
    if (error.name !== 'AbortError') throw error;
  }
}

/** Finding a stream first saves checking the options in every request. */
async function streamOf(store, name) {
  return (await store.findStream(name)) ?? store.stream(name, { ifNew: { retention: { maxAge: '365d' } } });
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
