/** Parses the server-sent events of a follower. */
import { objectIn } from './client.ts';

const ID = 'id: ';
const DATA = 'data: ';

/** Server-sent events as the server writes them: the data of each is one line. */
export class RecordEvents {
  /** The data of the event that ends the answer with an error. */
  problem: string | undefined;
  /** Whether the server has sent all that was asked for. */
  hasEnded: boolean = false;
  /** The id with which to connect again, if the answer has had one. */
  lastId: string | undefined;
  readonly #skipped: (gap: object) => void;
  #event = '';
  /** Of the event that is arriving: it counts only together with its record. */
  #id: string | undefined;

  constructor(skipped: (gap: object) => void) {
    this.#skipped = skipped;
  }

  recordsIn(lines: readonly string[]): string[] {
    const records: string[] = [];
    for (const line of lines) {
      if (line.startsWith(ID)) this.#id = line.slice(ID.length);
      else this.lastId = this.#id;
      if (line === '' || line.startsWith('event: ')) this.#event = line;
      else if (!line.startsWith(DATA)) continue;
      else if (this.#event === '') records.push(line.slice(DATA.length));
      else if (this.#event === 'event: end') this.hasEnded = true;
      else if (this.#event === 'event: problem') this.problem = line.slice(DATA.length);
      else if (this.#event === 'event: skipped') this.#skipped(objectIn(line.slice(DATA.length)));
    }
    return records;
  }
}
