/** Listings of servers whose pages are empty, unsorted, repeated or without tokens. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { joinPages, ORDER_PROOF_KEYS, type Page, type PageStart } from '../../../src/backends/s3/pages.ts';
import type { ScriptedAnswer } from '../../support/scripted-server.ts';
import { coded, collect } from '../../support/test-store.ts';
import { keysIn } from './s3-fixture.ts';
import { page, parameter, scripted } from './scripted-fixture.ts';

const STUCK = coded('ERR_MILLRACE_READ_FAILED', 'does not advance');

describe('a listing of objects', () => {
  test('follows tokens over empty and unsorted pages, and gives each key once, in order', async (t) => {
    const pages = [page([], '1'), page(['d', 'b'], '2'), page([], '3'), page(['b', 'e', 'a'], '4'), page(['c'])];
    const { store, server } = await scripted(
      t,
      ({ url }) => pages[Number(parameter(url, 'continuation-token') ?? 0)] ?? {},
    );
    assert.deepEqual(await keysIn(store), ['a', 'b', 'c', 'd', 'e']);
    assert.ok(server.received.every(({ url }) => parameter(url, 'start-after') === undefined));
  });

  for (const [what, token] of Object.entries({ 'sends empty tokens': '', 'ignores its token': 'same' })) {
    test(`goes on behind the last key where the server ${what}`, async (t) => {
      const keys = ['a', 'b', 'c', 'd', 'e'];
      const { store } = await scripted(t, ({ url }) => {
        const rest = keys.filter((key) => `p/${key}` > (parameter(url, 'start-after') ?? ''));
        return page(rest.slice(0, 2), rest.length > 2 ? token : undefined);
      });
      assert.deepEqual(await keysIn(store), keys);
    });
  }

  const endless: Readonly<Record<string, (index: number) => ScriptedAnswer>> = {
    'one token for ever': () => page(['a'], 'same'),
    'tokens in a circle': (index) => page([], String(index % 3)),
    'an empty page without a token': () => page([], ''),
    'an unsorted page without a token': (index) => (index === 0 ? page(['c', 'a'], '') : page([])),
  };
  for (const [what, answer] of Object.entries(endless)) {
    test(`fails on ${what}`, async (t) => {
      const { store } = await scripted(t, (_, index) => answer(index));
      await assert.rejects(keysIn(store), STUCK);
    });
  }

  test('leaves out what a server sends from outside the prefix', async (t) => {
    const { store } = await scripted(t, () => page(['backups/1', 'segments/1']));
    assert.deepEqual(
      (await collect(store.list('segments/'))).map(({ key }) => key),
      ['segments/1'],
    );
  });
});

describe('joined pages', () => {
  type Fetch = (start: PageStart) => Promise<Page<{ key: string }>>;
  const served =
    (pages: readonly (readonly string[])[], asked: number[] = []): Fetch =>
    async ({ token = '0' }) => {
      const index = Number(token);
      asked.push(index);
      const entries = (pages[index] ?? []).map((key) => ({ key }));
      return { entries, isTruncated: index + 1 < pages.length, token: String(index + 1) };
    };
  const keysOf = async (fetchPage: Fetch): Promise<string[]> =>
    (await collect(joinPages(fetchPage, 'there'))).map(({ key }) => key);
  const many = Array.from({ length: 3 * ORDER_PROOF_KEYS }, (_, index) => String(index).padStart(6, '0'));
  /** Each repeats the last key of the one before. */
  const paged = (keys: readonly string[]): string[][] =>
    Array.from({ length: keys.length / 1000 }, (_, index) =>
      keys.slice(Math.max(0, index * 1000 - 1), (index + 1) * 1000),
    );

  test('are the sorted set of their keys', () =>
    fc.assert(
      fc.property(fc.array(fc.array(fc.stringMatching(/^[a-c/-]{1,3}$/))), async (pages) => {
        assert.deepEqual(await keysOf(served(pages)), [...new Set(pages.flat())].sort());
      }),
    ));

  test('of a long sorted listing are not all held in memory', async () => {
    const asked: number[] = [];
    await joinPages(served(paged(many), asked), 'there').next();
    assert.equal(asked.length, ORDER_PROOF_KEYS / 1000);
    assert.deepEqual(await keysOf(served(paged(many))), many);
  });

  test('of a long unsorted listing are sorted', async () => {
    assert.deepEqual(await keysOf(served(paged(many).reverse())), many);
  });

  test('lose no key that comes out of order late', async () => {
    assert.deepEqual((await keysOf(served([...paged(many), ['-']]))).sort(), ['-', ...many]);
  });

  test('end when fresh tokens bring nothing for ever', async () => {
    const fetchPage: Fetch = async ({ token }) => ({
      entries: [],
      isTruncated: true,
      token: String(Number(token ?? 0) + 1),
    });
    await assert.rejects(keysOf(fetchPage), STUCK);
  });
});

describe('a listing of unfinished uploads', () => {
  const upload = (key: string): string =>
    `<Upload><Key>p/${key}</Key><UploadId>u-${key}</UploadId><Initiated>2020-01-01T00:00:00Z</Initiated></Upload>`;
  const uploads = (keys: readonly string[], next?: string): ScriptedAnswer => ({
    body: `<ListMultipartUploadsResult><IsTruncated>${next !== undefined}</IsTruncated>
      <NextKeyMarker>${next ?? ''}</NextKeyMarker>${keys.map(upload).join('')}</ListMultipartUploadsResult>`,
  });

  test('goes on over empty pages and pages without markers, and counts each upload once', async (t) => {
    const pages: Record<string, ScriptedAnswer> = {
      first: uploads([], 'opaque'),
      opaque: uploads(['a', 'b'], ''),
      'p/b': uploads(['b', 'c']),
    };
    const { store, server } = await scripted(t, ({ url }) => pages[parameter(url, 'key-marker') ?? 'first'] ?? {});
    assert.equal(await store.removeUnfinished(Infinity, true), 3);
    assert.equal(parameter(server.received[2]?.url ?? '', 'upload-id-marker'), 'u-b');
  });

  test('fails on markers in a circle', async (t) => {
    const { store } = await scripted(t, (_, index) => (index < 20 ? uploads([], String(index % 2)) : uploads([])));
    await assert.rejects(store.removeUnfinished(Infinity, true), STUCK);
  });
});
