/** Inserts a whole state into empty tables, in statements of bounded size. */
import { TRACKING_ENTRY } from '../../record/tracking-format.ts';
import type { ImportedStore } from '../../coordinator/state-import.ts';
import type { State } from '../../coordinator/state/state.ts';
import { type ConsumerRecord, objectRecordOf, type PublisherRecord, runRecordOf, streamRecordOf } from './records.ts';
import type { Session } from './session.ts';
import type { TableName, Tables } from './tables.ts';

/** A statement ends at so many characters for each row that it may carry: metadata and journal pages are large. */
const CHARACTERS_PER_ROW = 512;

/** `stepped` gets the share of the rows that is written, after each statement. */
export async function importRows(
  session: Session,
  tables: Tables,
  store: ImportedStore,
  stepped: (share: number) => void,
): Promise<void> {
  const { state } = store;
  // References are not counted, and go before the runs so that the share does not rest at its end.
  const total = state.streams.size + state.byState.committed.size + state.runs.count;
  let done = 0;
  const insert = async (table: TableName, rows: Iterable<object>, weight: 0 | 1): Promise<void> => {
    let isFilled = false;
    for (const step of stepsOf(rows, session.limits.rowsAtOnce)) {
      const columns = Object.keys(JSON.parse(step[0] as string) as object).join(', ');
      const source = `json_populate_recordset(NULL::${tables[table]}, $1::json)`;
      await session.rows(`INSERT INTO ${tables[table]} (${columns}) SELECT ${columns} FROM ${source}`, [
        `[${step.join()}]`,
      ]);
      done += weight * step.length;
      stepped(done / total);
      isFilled = true;
    }
    // Otherwise the first queries are planned for an empty table.
    if (isFilled) await session.script(`ANALYZE ${tables[table]}`);
  };
  await insert('streams', streamsOf(state), 1);
  await insert('consumer_offsets', consumersOf(store), 0);
  await insert('publisher_marks', publishersOf(store), 0);
  await insert('feeds', feedsOf(state), 0);
  await insert('feed_pages', pagesOf(state), 0);
  await insert('objects', objectsOf(state), 1);
  await insert('runs', runsOf(state), 1);
  const counters = { stream: state.nextStreamId, object: state.nextObjectNumber, job: state.nextJobId };
  for (const counter of Object.entries(counters)) {
    await session.change(1, `UPDATE ${tables.counters} SET next = $2 WHERE name = $1`, counter);
  }
}

/** The rows of each statement, as JSON. */
function* stepsOf(rows: Iterable<object>, rowsAtOnce: number): Generator<string[]> {
  let [step, characters]: [string[], number] = [[], 0];
  for (const row of rows) {
    const text = JSON.stringify(row);
    characters += text.length;
    if (step.push(text) < rowsAtOnce && characters < rowsAtOnce * CHARACTERS_PER_ROW) continue;
    yield step;
    [step, characters] = [[], 0];
  }
  if (step.length > 0) yield step;
}

function* streamsOf(state: State): Generator<object> {
  for (const stream of state.streams.values()) yield streamRecordOf(stream, stream.runs.length + 1, 0);
}

/** Nobody will repeat a commit of the old store, so its answer is not kept. */
function* objectsOf(state: State): Generator<object> {
  for (const object of state.byState.committed) yield { ...objectRecordOf(object), answer: null };
}

function* runsOf(state: State): Generator<object> {
  for (const { runs } of state.streams.values()) {
    for (let index = 0; index < runs.length; index += 1) yield runRecordOf(state, runs.at(index), index + 1);
  }
}

function* consumersOf({ state, tracking }: ImportedStore): Generator<ConsumerRecord> {
  for (const { streamId, consumers } of state.streams.values()) {
    for (const [reference, offset] of consumers) yield { stream_id: streamId, reference, stored_offset: offset };
  }
  for (const [streamId, entries] of tracking) {
    for (const entry of entries) {
      if (entry.type !== TRACKING_ENTRY.offset) continue;
      yield { stream_id: streamId, reference: entry.reference, stored_offset: entry.offset };
    }
  }
}

function* publishersOf({ state, tracking }: ImportedStore): Generator<PublisherRecord> {
  for (const { streamId, publishers } of state.streams.values()) {
    for (const [reference, { publishingId, offset }] of publishers) {
      yield { stream_id: streamId, reference, publishing_id: publishingId, marked_offset: offset };
    }
  }
  for (const [streamId, entries] of tracking) {
    for (const entry of entries) {
      if (entry.type !== TRACKING_ENTRY.publisher) continue;
      const { reference, publishingId, offset } = entry;
      yield { stream_id: streamId, reference, publishing_id: publishingId, marked_offset: offset };
    }
  }
}

function* feedsOf(state: State): Generator<object> {
  for (const { streamId, prefix } of state.feeds.values()) {
    const end = state.feeds.endOf(state.stream(streamId));
    yield { stream_id: streamId, prefix, declared_at: state.now, next_position: end, committed_at: state.now };
  }
}

function* pagesOf(state: State): Generator<object> {
  for (const { streamId, pages } of state.feeds.values()) {
    for (const { nextPosition, bytes } of pages) {
      yield { stream_id: streamId, next_position: nextPosition, entries: `\\x${Buffer.from(bytes).toString('hex')}` };
    }
  }
}
