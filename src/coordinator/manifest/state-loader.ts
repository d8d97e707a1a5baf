/** Builds a state from the rows of a snapshot. Whatever does not fit together is a `PayloadError`. */
import { countObject } from '../state/object-changes.ts';
import { newObjectRow, type ObjectRow } from '../state/rows.ts';
import { State } from '../state/state.ts';
import { type ByteReader, PayloadError } from './byte-reader.ts';
import {
  type HeadRow,
  type JobSnapshotRow,
  type JournalSnapshotRow,
  type ObjectSnapshotRow,
  type PublisherSnapshotRow,
  RUN_TAG,
  snapshotRow,
  type SnapshotRow,
  STREAM_TAG,
} from './snapshot-rows.ts';
import { StreamLoader } from './stream-loader.ts';

/** About what a stream with one run takes in a snapshot. */
const STREAM_BYTES = 48;
/** No store has counted this far, and from here no log can count beyond the safe integers. */
const COUNTER_MAX: number = 2 ** 52;

type OtherRow = Exclude<SnapshotRow, { readonly type: 'stream' | 'run' }>;

export class StateLoader {
  readonly #state: State;
  readonly #deleting: ObjectRow[] = [];
  readonly #gone: ObjectRow[] = [];
  readonly #streams: StreamLoader;
  readonly #bytes: number;
  #rows = 0;
  #ended = false;

  /** `bytes`: the size of the snapshot. */
  constructor(bytes: number, heapBytes: number, grown?: () => void) {
    this.#state = new State(heapBytes, grown);
    this.#streams = new StreamLoader(this.#state);
    this.#bytes = bytes;
  }

  /** Reads the next row. */
  read(reader: ByteReader): void {
    if (this.#ended) throw new PayloadError('a row follows the end of the snapshot');
    const tag = reader.byte();
    if (tag === RUN_TAG) this.#streams.readRun(reader);
    else if (tag === STREAM_TAG) this.#streams.readStream(reader);
    else {
      reader.position -= 1;
      this.#add(snapshotRow.read(reader) as OtherRow);
    }
    this.#rows += 1;
  }

  #add(row: OtherRow): void {
    if ((this.#rows === 0) !== (row.type === 'head'))
      throw new PayloadError('the head row must come first, and only once');
    switch (row.type) {
      case 'head':
        this.#addHead(row);
        break;
      case 'lane': {
        const { lane, slotSequence, blockSequence } = row;
        this.#state.lanes.set(lane, { lane, slotSequence, blockSequence });
        break;
      }
      case 'object':
        this.#addObject(row);
        break;
      case 'metadata':
        this.#state.setMetadata(this.#streams.last, row.metadata);
        break;
      case 'emptied':
        this.#streams.last.lastRecordAt = row.lastRecordAt;
        break;
      case 'consumer':
        this.#state.setConsumer(this.#streams.last, row.reference, row.offset);
        break;
      case 'publisher':
        this.#addPublisher(row);
        break;
      case 'pendingTrim': {
        const { firstOffset, epoch, trimmedAt } = row;
        this.#state.addPendingTrim(this.#streams.last, { firstOffset, epoch, trimmedAt });
        break;
      }
      case 'journal':
        this.#addJournalPage(row);
        break;
      case 'job':
        this.#addJob(row);
        break;
      case 'finishedJob': {
        const { jobId, token, finishedAt } = row;
        this.#state.finishedJobs.set(jobId, { jobId, token, finishedAt });
        break;
      }
      case 'end':
        if (row.rows !== this.#rows) throw new PayloadError(`${this.#rows} rows instead of ${row.rows}`);
        this.#ended = true;
        break;
    }
  }

  /** The state, once the end row was added. */
  finish(): State {
    if (!this.#ended) throw new PayloadError('the snapshot has no end');
    this.#streams.checkWatermark();
    const state = this.#state;
    for (const objects of [this.#deleting, this.#gone]) {
      objects.sort((left, right) => left.stateAt - right.stateAt || left.number - right.number);
      for (const object of objects) state.byState[object.state].add(object);
    }
    for (const object of state.byState.committed) {
      if (object.liveRuns === 0) throw new PayloadError(`object ${object.number} is committed and holds no run`);
    }
    return state;
  }

  #addHead(row: HeadRow): void {
    const counter = Math.max(row.nextStreamId, row.nextObjectNumber, row.nextJobId);
    if (counter > COUNTER_MAX) throw new PayloadError(`no store has assigned ${counter} ids`);
    const state = this.#state;
    state.revisedAt = state.now = Math.max(state.now, row.now);
    state.nextStreamId = row.nextStreamId;
    state.nextObjectNumber = row.nextObjectNumber;
    state.nextJobId = row.nextJobId;
    state.streams.reserve(Math.min(row.nextStreamId, this.#bytes / STREAM_BYTES));
  }

  #addObject(row: ObjectSnapshotRow): void {
    const state = this.#state;
    if (row.number >= state.nextObjectNumber || state.objects.has(row.number)) {
      throw new PayloadError(`object ${row.number} was never reserved, or is listed twice`);
    }
    const { type: _type, ...facts } = row;
    const object: ObjectRow = Object.assign(newObjectRow(row.number, row.nonce, 0), facts);
    state.objects.set(object.number, object);
    if (object.state === 'deleting') this.#deleting.push(object);
    else if (object.state === 'gone') this.#gone.push(object);
    else state.byState[object.state].add(object);
    countObject(state, object, 1);
  }

  #addPublisher({ reference, publishingId, offset }: PublisherSnapshotRow): void {
    const stream = this.#streams.last;
    if (stream.publishers.has(reference)) throw new PayloadError(`publisher ${reference} is listed twice`);
    stream.writablePublishers().set(reference, { publishingId, offset });
    stream.publisherCount += 1;
  }

  #addJournalPage(page: JournalSnapshotRow): void {
    const { feeds } = this.#state;
    const index = this.#streams.last;
    if (!feeds.has(index.streamId) || page.nextPosition <= feeds.endOf(index)) {
      throw new PayloadError(`a journal page of stream ${index.streamId} is out of place`);
    }
    feeds.append(index.streamId, page);
  }

  #addJob(row: JobSnapshotRow): void {
    const { type: _type, ...job } = row;
    this.#state.jobs.set(job.jobId, job);
    for (const number of job.inputs) {
      const object = this.#state.objects.get(number);
      // Forgotten already when all of it died during the job.
      if (object === undefined) continue;
      if (object.jobId !== undefined) throw new PayloadError(`object ${number} is an input of two jobs`);
      object.jobId = job.jobId;
    }
  }
}
