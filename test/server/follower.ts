/** A client of the stream `orders` that reads event by event. */
import assert from 'node:assert/strict';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { responseOf, type ServedStore } from './server-fixture.ts';

export const FOLLOW = '/v1/streams/orders/follow';

export class Follower {
  readonly request: ClientRequest;
  /** The last id that it was sent, as `EventSource` keeps it. */
  lastId = '';
  readonly #blocks: AsyncGenerator<string>;

  private constructor(request: ClientRequest, response: IncomingMessage) {
    this.request = request;
    this.#blocks = blocksOf(response);
  }

  static async start(
    client: ServedStore,
    query: string = '',
    headers: Record<string, string> = {},
    path: string = FOLLOW,
  ): Promise<Follower> {
    const request = client.start('GET', path + query, headers);
    const response = responseOf(request);
    request.end();
    assert.equal((await response).headers['content-type'], 'text/event-stream');
    const follower = new Follower(request, await response);
    assert.match((await follower.next()) ?? '', /^retry: 2000(\nid: .+)?$/);
    return follower;
  }

  /** `lastId` without its history token. */
  get place(): string {
    return this.lastId.split(':')[0]!;
  }

  /** The next event or comment, for a stream without the token in its id; `undefined` at the end. */
  async next(): Promise<string | undefined> {
    const { value } = (await this.#blocks.next()) as IteratorResult<string, undefined>;
    this.lastId = /^id: (.*)$/m.exec(value ?? '')?.[1] ?? this.lastId;
    return this.request.path.startsWith('/v1/feeds') ? value : value?.replace(/^(id: [^:\n]*):.*/m, '$1');
  }

  async values(count: number): Promise<unknown[]> {
    const values: unknown[] = [];
    while (values.length < count) {
      const [, id, data] = /^id: (\d+)\ndata: (.*)$/.exec((await this.next()) ?? '') ?? [];
      const record = JSON.parse(data ?? '{}') as { offset?: number; value?: string };
      assert.equal(String(record.offset), id, 'the id of an event is the offset of its record');
      values.push(record.value);
    }
    return values;
  }
}

async function* blocksOf(response: IncomingMessage): AsyncGenerator<string> {
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    const blocks = text.split('\n\n');
    text = blocks.pop() ?? '';
    yield* blocks;
  }
}
