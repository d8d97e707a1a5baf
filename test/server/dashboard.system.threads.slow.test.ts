/** The dashboard in a real browser. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { after, suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Browser, Page } from 'playwright-core';
import type { Stream } from '../../src/index.ts';
import { consume } from '../../src/products/consume/index.ts';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { startChromium } from '../support/chromium.ts';
import { startKafka } from '../support/kafka.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { numbered } from '../support/test-store.ts';
import { leaveWaiting } from '../support/waiting-records.ts';
import { served, type ServedStore } from './server-fixture.ts';

const AXE: string = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
const TOKEN = 'a-token-of-sufficient-length';
const IMAGE = '<img src=x onerror="document.title=1">';
const SCRIPT = '</script><script>document.title=1</script>';
const HOSTILE = [IMAGE, SCRIPT];
const PATIENCE = 120_000;
const NARROW = { width: 400, height: 800 };
const WIDE = { width: 1280, height: 800 };

const chromium = await startChromium();
const reason = 'missing' in chromium ? chromium.missing : false;

after(async () => {
  if ('browser' in chromium) await chromium.browser.close();
});

interface Opened {
  readonly page: Page;
  /** Errors of the page, and what its content security policy refused. */
  readonly errors: string[];
}

async function openPage(
  t: TestContext,
  url: string,
  options: Parameters<Browser['newContext']>[0] = {},
): Promise<Opened> {
  assert.ok('browser' in chromium);
  const context = await chromium.browser.newContext({ viewport: WIDE, ...options });
  atEnd(t, () => context.close());
  context.setDefaultTimeout(PATIENCE);
  const page = await context.newPage();
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(error.message));
  page.on('console', (message) => {
    if (message.type() === 'error') errors.push(message.text());
  });
  await page.goto(url);
  return { page, errors };
}

/** A store with a stream of hostile records, consumers, and enough streams to list. */
async function filled(t: TestContext): Promise<ServedStore> {
  const client = await served(t);
  const orders = await client.store.stream('orders');
  await orders.appendMany([...HOSTILE, '{"a":{"b":[1,2]}}', Buffer.from([0, 255, 65]), null, ...numbered(58)]);
  const many = numbered(100, 'n'.repeat(200)).map((name): [string, string] => [name, 'v']);
  await orders.append('many', { headers: many });
  await orders.append('few', {
    headers: [
      [IMAGE, SCRIPT],
      ['retry', null],
      ['retry', Buffer.of(255)],
    ],
  });
  await orders.configure({ metadata: { [IMAGE]: SCRIPT, long: 'x'.repeat(3_000) } });
  await orders.storeOffset('billing', 4);
  for (const name of ['<b onclick=1>bold', 'x'.repeat(200)]) await client.store.stream(name);
  return client;
}

async function expectAccessible(page: Page, what: string): Promise<void> {
  // As a string: the policy of the page lets no script element in.
  await page.evaluate(AXE);
  const describe = "({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html).join()";
  const violations = await page.evaluate<string[]>(`axe.run().then(({ violations }) => violations.map(${describe}))`);
  assert.deepEqual(violations, [], what);
}

async function textOf(page: Page, selector: string): Promise<string> {
  return (await page.textContent(selector)) ?? '';
}

/** 120 streams `order-100` to `order-219`, between two others: three pages. */
async function crowded(t: TestContext): Promise<ServedStore> {
  const client = await served(t);
  await Promise.all(['audit', ...numbered(120, 'order-', 100), 'user-7'].map((name) => client.store.stream(name)));
  return client;
}

async function expectRows(page: Page, first: string, last: string): Promise<void> {
  await page.waitForSelector(`#streams:has(tr:first-child[data-key="${first}"]) tr:last-child[data-key="${last}"]`);
}

/** Resolves after `count` refreshes have begun. */
async function refreshes(page: Page, count: number): Promise<void> {
  for (let done = 0; done < count; done += 1) await page.waitForRequest(/v1\/overview\?/);
}

function isInWindow(page: Page, selector: string): Promise<boolean> {
  const box = `document.querySelector(${JSON.stringify(selector)}).getBoundingClientRect()`;
  return page.evaluate(`(({ top, bottom }) => top >= 0 && bottom > 0 && bottom <= innerHeight)(${box})`);
}

const OFFSETS = "[...document.querySelectorAll('#records th')].map((cell) => Number(cell.textContent))";
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);

async function expectOffsets(page: Page, expected: readonly number[]): Promise<void> {
  const shown = (): Promise<number[]> => page.evaluate(OFFSETS);
  await until('the rows', async () => String(await shown()) === String(expected), PATIENCE).catch(() => undefined);
  assert.deepEqual(await shown(), expected);
}

async function search(page: Page, fields: Record<string, string>): Promise<void> {
  for (const [id, text] of Object.entries(fields)) await page.fill(`#${id}`, text);
  await page.press('#from', 'Enter');
}

/** Refreshes at once, instead of within a second. */
async function refresh(page: Page): Promise<void> {
  const answered = page.waitForResponse(/v1\/streams\/[^/]+$/);
  await page.evaluate("document.dispatchEvent(new Event('refresh'))");
  await answered;
}

/** The page of the stream `orders`, which has these records. */
async function browsing(t: TestContext, records: Parameters<Stream['appendMany']>[0], query = '', viewport = WIDE) {
  const client = await served(t);
  const orders = await client.store.stream('orders');
  await orders.appendMany(records);
  return { client, orders, ...(await openPage(t, `${client.server.url}/#/streams/orders${query}`, { viewport })) };
}

test('the overview leads with failures and lag, and calls no live byte dead', { skip: reason }, async (t) => {
  const { store, server } = await filled(t);
  await store.flush();
  await store.compact();
  const { page, errors } = await openPage(t, server.url);
  await page.waitForSelector('#largest a:text("orders")');
  assert.match(await textOf(page, '#behind'), /^billing on orders60 · \d+ (ms|s|min)$/);
  assert.equal(await textOf(page, '#busiest'), 'orders65');
  await page.waitForSelector('#disk dt:text-is("WAL")');
  const { walBytes } = await store.diskUsage();
  const shown = `import('/assets/format.js').then(({ bytes }) => bytes(${walBytes}))`;
  assert.equal(await textOf(page, '#disk dt:text-is("WAL") + dd'), await page.evaluate(shown));
  assert.match(await textOf(page, '#disk'), /Dead, until rewritten0 B/);
  assert.match(await textOf(page, '#overview section'), /Failures\s*None/);
  const stats = { ...store.stats(), background: { expiry: { failures: 2, lastError: 'ERR_X', lastSuccessAt: 0 } } };
  t.mock.method(store, 'stats', () => stats);
  await page.waitForSelector('#failures dd:text("2 failures, last ERR_X")');
  await expectAccessible(page, 'with a failure');
  assert.deepEqual(errors, []);
});

suite('dashboard: feeds', { skip: reason }, () => {
  test('are listed in pages, if there are any', async (t) => {
    const { store, server } = await served(t);
    const { page, errors } = await openPage(t, server.url, { viewport: NARROW });
    await page.waitForSelector('#feeds-count:text("0")', { state: 'attached' });
    assert.equal(await page.isVisible('#feeds-panel'), false);
    const feed = await store.feed('all', { prefix: '' });
    for (const name of ['b<b>', 'c'.repeat(200), ...numbered(8, 'feed-')]) await store.feed(name, { prefix: name });
    await (await store.stream('orders')).appendMany(numbered(3));
    await feed.storeOffset('billing', 1);
    await page.reload();
    await page.waitForSelector('#feeds tr');
    assert.deepEqual(await page.locator('#feeds tr:first-child > *').allTextContents(), [
      'all',
      '(all streams)',
      '3',
      '0 B',
      '1',
    ]);
    assert.equal(await textOf(page, '#feeds tr:nth-child(2) td'), 'b<b>');
    await expectAccessible(page, 'feeds');
    assert.equal(await page.evaluate<number>('document.documentElement.scrollWidth'), NARROW.width);
    const hidden = "(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)(feeds.closest('.scroll'))";
    assert.equal(await page.evaluate<number>(hidden), 0);
    await page.press('#feeds-next', 'Enter');
    await page.waitForSelector('#feeds tr:only-child[data-key="feed-7"]');
    assert.equal(await page.evaluate<string>('document.activeElement.id'), 'feeds-next');
    assert.ok(await page.isDisabled('#feeds-next'));
    assert.deepEqual(errors, []);
  });
});

suite('dashboard: many streams', { skip: reason }, () => {
  test('searches, whatever the case and the outer spaces, and pages both ways, by keyboard alone', async (t) => {
    const { page, errors } = await openPage(t, (await crowded(t)).server.url, { viewport: NARROW });
    const focused = (): Promise<string> => page.evaluate<string>('document.activeElement.id');
    await expectRows(page, 'audit', 'order-148');
    assert.ok(await isInWindow(page, '#filter'));
    await page.focus('#filter');
    await page.keyboard.type(' DER- ');
    await expectRows(page, 'order-100', 'order-149');
    assert.ok(await isInWindow(page, '#streams tr:first-child'));
    for (const key of ['Tab', 'Tab', 'Tab', 'Enter']) await page.keyboard.press(key);
    await expectRows(page, 'order-150', 'order-199');
    await expectAccessible(page, 'a page in the middle');
    assert.equal(await page.evaluate<number>('document.documentElement.scrollWidth'), NARROW.width);
    await page.keyboard.press('Enter');
    await expectRows(page, 'order-200', 'order-219');
    assert.deepEqual([await textOf(page, '#streams-page'), await focused()], ['Page 3', 'streams-next']);
    for (const key of ['Enter', 'Shift+Tab', 'Enter']) await page.keyboard.press(key);
    await expectRows(page, 'order-150', 'order-199');
    for (const key of ['Shift+Tab', 'Enter']) await page.keyboard.press(key);
    await expectRows(page, 'order-100', 'order-149');
    assert.deepEqual([await textOf(page, '#streams-count'), await focused()], ['120 of 122', 'streams-first']);
    assert.deepEqual(errors, []);
  });

  test('a refresh lists one page, and rests after a search for longer than that took', async (t) => {
    const client = await crowded(t);
    const listings = t.mock.method(client.store, 'streams');
    const { page } = await openPage(t, client.server.url);
    await expectRows(page, 'audit', 'order-148');
    assert.deepEqual([...new Set(listings.mock.calls.map(({ arguments: [options] }) => options?.limit))], [51]);
    listings.mock.restore();
    const streams = client.store.streams.bind(client.store);
    const scans = t.mock.method(client.store, 'streams', async (options = {}) => {
      await sleep(300);
      return streams(options);
    });
    await page.fill('#filter', 'r-7');
    await expectRows(page, 'user-7', 'user-7');
    scans.mock.resetCalls();
    await refreshes(page, 2);
    assert.equal(scans.mock.callCount(), 0);
  });
});

suite('dashboard: consumers and times', { skip: reason }, () => {
  test('lists the consumers of all streams by lag, and follows them', async (t) => {
    const client = await filled(t);
    const long = await client.store.stream('x'.repeat(200));
    await long.appendMany(numbered(101));
    await Promise.all([long.storeOffset(IMAGE, 0), long.storeOffset('billing', 91)]);
    const { page, errors } = await openPage(t, client.server.url, { viewport: NARROW });
    await page.getByRole('link', { name: 'Consumers' }).click();
    await page.waitForSelector('#lags tr');
    const column = (cell: string): Promise<string[]> => page.locator(`#lags ${cell}`).allTextContents();
    assert.deepEqual(await column('th'), [IMAGE, 'billing', 'billing']);
    assert.deepEqual(await column('td:nth-child(4)'), ['100', '60', '9']);
    assert.equal(await page.locator('.retries:visible').count(), 0);
    await long.storeOffset(IMAGE, 100);
    await page.press('.skip', 'Enter');
    await expectAccessible(page, 'the consumers');
    assert.equal(await page.evaluate<number>('document.documentElement.scrollWidth'), NARROW.width);
    await page.locator('#lags tr:first-child').getByRole('link', { name: 'orders' }).click();
    await page.waitForSelector('#records tr[data-key="64"]');
    assert.deepEqual(errors, []);
  });

  test('shows waiting records and dead letters in both tables', async (t) => {
    const client = await filled(t);
    await leaveWaiting(await client.store.stream('orders'));
    const { page } = await openPage(t, `${client.server.url}/#/consumers`, { viewport: NARROW });
    const expectFigures = async (table: string): Promise<void> => {
      await page.waitForSelector(`${table} tr`);
      const shown = await page.locator('.retries:visible:not(:empty)').allTextContents();
      assert.deepEqual(shown, ['Waiting', 'Dead letters', '64', '1']);
      assert.match(await page.innerText(`${table} .last-error`), /^Last error at .*attempt 1\n.+\nNext retry at /);
      assert.equal(await page.getAttribute(`${table} .retries a`, 'href'), '#/streams/dead.orders.deliver');
      assert.equal(await page.evaluate<number>('document.documentElement.scrollWidth'), NARROW.width);
    };
    await expectFigures('#lags');
    await page.click('#lags a');
    await expectFigures('#consumers');
  });

  test('marks an overtaken consumer, whose lag of 0 is not good', async (t) => {
    const client = await served(t);
    const stream = await client.store.stream('s');
    await stream.appendMany(numbered(5));
    await Promise.all([stream.storeOffset('done', 4), stream.storeOffset('slow', 0)]);
    await stream.trim(5);
    const { page } = await openPage(t, `${client.server.url}/#/consumers`);
    const expectMark = async (table: string, names: RegExp): Promise<void> => {
      await page.waitForSelector(`${table} tr`);
      assert.match((await page.locator(`${table} th`).allTextContents()).join(), names);
    };
    await expectMark('#lags', /^slowovertaken.*,done$/);
    await page.click('#lags a');
    await expectMark('#consumers', /^done,slowovertaken/);
    await page.goto(`${client.server.url}/#/streams`);
    await page.waitForSelector('.lag');
    assert.deepEqual(await page.locator('.lag').allTextContents(), ['done 0', 'slow 0, overtaken']);
    assert.deepEqual(await page.locator('.lag:has([data-tone="good"])').allTextContents(), ['done 0']);
  });

  test('lists the consumer of a feed without a link', async (t) => {
    const client = await filled(t);
    await (await client.store.feed('all', { prefix: 'orders' })).storeOffset('totals', 0);
    const { page } = await openPage(t, `${client.server.url}/#/consumers`);
    await page.getByRole('cell', { name: 'all (feed)' }).waitFor();
    assert.deepEqual(await page.locator('#lags a').allTextContents(), ['orders']);
  });

  test('says that there is no consumer only after a whole survey', async (t) => {
    const client = await served(t);
    const refresh = t.mock.method(client.store.lagGauge, 'refresh', () => Promise.resolve());
    const { page } = await openPage(t, `${client.server.url}/#/consumers`);
    await page.getByText('consumers may be missing').waitFor();
    assert.ok(await page.isHidden('#lags-empty'));
    refresh.mock.restore();
    await page.waitForSelector('#lags-empty');
  });

  test('jumps to a time in UTC, whatever zone the browser is in', async (t) => {
    const client = await served(t);
    const hourly = numbered(100).map((value, hour) => ({ value, timestamp: Date.UTC(2026, 0, 1, hour) }));
    await (await client.store.stream('orders')).appendMany(hourly);
    const { page } = await openPage(t, `${client.server.url}/#/streams/orders`, { timezoneId: 'Asia/Tokyo' });
    const jump = async (time: string, expected: string): Promise<void> => {
      await search(page, { since: time });
      await page.waitForSelector(expected);
    };
    const first = (offset: number): string => `#records tr:first-child[data-key="${offset}"]`;
    await page.check('#tail');
    await jump('yesterday', '#records-notice:has-text("Since must be a time")');
    await jump('2026-01-02', first(24));
    assert.equal(await page.isChecked('#tail'), false);
    await jump('2026-02-30', '#records-notice:has-text("Since must be a time")');
    await jump('2026-01-01 05:00:00.001', first(6));
    await jump('2026-01-01T05:00+02:00', first(3));
    await jump('2027-01-01', 'text=No records here match the filters.');
    await jump('', first(75));
  });
});

suite('dashboard', { skip: reason }, () => {
  test('shows the store as it is, and follows what is appended', async (t) => {
    const client = await filled(t);
    const { page, errors } = await openPage(t, client.server.url);
    await page.waitForSelector('#state[data-state="live"]');
    await page.waitForSelector('#streams tr:nth-child(3)');
    const row = page.locator('#streams tr', { hasText: 'orders' });
    assert.match((await row.textContent()) ?? '', /orders.*65.*billing 60/);
    assert.match(await textOf(page, '#ring'), /Slots in use1 of 2/);
    await (await client.store.stream('orders')).appendMany(numbered(35));
    await row.getByText('100', { exact: true }).waitFor();
    await page.fill('#filter', 'nothing');
    await page.getByText('No stream has “nothing” in its name.').waitFor();
    assert.deepEqual(errors, []);
  });

  test('keeps what records and names hold as text, in every form', async (t) => {
    const client = await filled(t);
    const { page, errors } = await openPage(t, client.server.url);
    await page.locator('#streams').getByRole('link', { name: 'orders' }).click();
    await page.waitForSelector('#records tr');
    await page.click('#oldest');
    await page.locator('#records tr[data-key="0"]').waitFor();
    const cell = (offset: number): Promise<string> => textOf(page, `#records tr[data-key="${offset}"] td:last-child`);
    assert.deepEqual([await cell(0), await cell(1)], HOSTILE);
    const json = page.locator('#records tr[data-key="2"] details');
    assert.equal(await json.locator('summary').textContent(), '{ "a": { "b": [ 1, 2 ] } }');
    const pretty = '{\n  "a": {\n    "b": [\n      1,\n      2\n    ]\n  }\n}';
    assert.equal(await json.locator('pre').textContent(), pretty);
    assert.match(await cell(3), /^0000 {2}00 ff 41 .*··A$/);
    assert.equal(await cell(4), 'tombstone');
    await page.selectOption('#view', 'hex');
    await page.getByText('0000  3c 69 6d 67').first().waitFor();
    await page.click('#newer');
    await page.locator('#records tr[data-key="25"]').waitFor();
    assert.equal(await page.locator('main img, main script').count(), 0);
    assert.equal(await page.title(), 'orders · millrace');
    assert.deepEqual(errors, []);
  });

  test('shows headers, metadata and compaction times as text, and says when headers are cut', async (t) => {
    const client = await filled(t);
    const { page, errors } = await openPage(t, `${client.server.url}/#/streams/orders`);
    await page.waitForSelector('#records tr');
    const few = await page.locator('#records tr[data-key="64"] :is(dt, dd)').allTextContents();
    assert.deepEqual(few.slice(0, -1), [IMAGE, SCRIPT, 'retry', 'null', 'retry']);
    assert.match(few.at(-1) ?? '', /^0000 {2}ff /);
    assert.equal(await textOf(page, '#records tr[data-key="63"] summary'), '100 headers');
    assert.match(await textOf(page, '#records tr[data-key="63"] p'), /^preview, 100 headers of .* in total$/);
    const orders = await client.store.stream('orders');
    assert.deepEqual(JSON.parse(await textOf(page, '#metadata')), (await orders.info()).metadata);
    assert.equal(await page.locator('main img, main script').count(), 0);
    await orders.configure({ metadata: null, keyCompaction: { minLag: 60_000, tombstoneRetention: 0 } });
    await page.waitForSelector('#metadata-panel', { state: 'hidden' });
    assert.match(await textOf(page, '#about'), /Min compaction lag\s*1 min\s*Tombstone retention\s*0 ms/i);
    assert.deepEqual(errors, []);
  });

  test('has no fault that axe finds, in light and dark, and fits 400 pixels', async (t) => {
    const client = await filled(t);
    for (const colorScheme of ['light', 'dark'] as const) {
      const { page } = await openPage(t, client.server.url, { colorScheme, viewport: NARROW, reducedMotion: 'reduce' });
      for (const [path, ready] of [
        ['/', '#streams tr'],
        ['/#/streams/orders', '#records tr'],
      ] as const) {
        await page.goto(client.server.url + path);
        await page.waitForSelector(ready);
        await expectAccessible(page, `${colorScheme} ${path}`);
        assert.equal(await page.evaluate<number>('document.documentElement.scrollWidth'), NARROW.width, path);
      }
    }
  });

  test('asks for the token, again when it is wrong, and can be used by keyboard alone', async (t) => {
    const client = await served(t, { token: TOKEN });
    await (await client.store.stream('long')).append('v'.repeat(10_000));
    const { page } = await openPage(t, client.server.url);
    await page.waitForSelector('dialog[open]');
    for (let presses = 0; presses < 2; presses += 1) {
      await page.keyboard.press('Escape');
      await page.waitForSelector('dialog[open]');
    }
    assert.match(await textOf(page, '#token-hint'), /^The token is stored/);
    await page.keyboard.type('not the token');
    await page.keyboard.press('Enter');
    await page.getByText('Invalid token.').waitFor();
    await page.keyboard.type(TOKEN);
    await page.keyboard.press('Enter');
    await page.waitForSelector('#state[data-state="live"]');
    await page.locator('#streams').getByRole('link', { name: 'long' }).click();
    const saved = page.waitForEvent('download');
    await page.getByRole('button', { name: 'download' }).click();
    assert.equal(readFileSync(await (await saved).path(), 'utf8'), 'v'.repeat(10_000), 'what was cut can be had whole');
    await page.check('#tail');
    await (await client.store.stream('long')).append('live');
    await expectOffsets(page, [0, 1]);
    await page.getByRole('link', { name: 'All streams' }).click();
    await page.focus('#theme');
    await page.keyboard.press('Enter');
    await page.keyboard.press('Enter');
    assert.equal(await page.getAttribute('html', 'data-theme'), 'dark');
    await page.reload();
    await page.waitForSelector('#state[data-state="live"]');
    assert.equal(await page.getAttribute('html', 'data-theme'), 'dark', 'the choice is kept');
  });

  test('the point of a chart that a key picks stays picked while new samples arrive', async (t) => {
    const { page } = await openPage(t, (await served(t)).server.url);
    await page.waitForSelector('#ingest-rate:text-is("0")');
    // One task presses the key and reads, so that no refresh comes between them.
    const picked = await page.evaluate<string>(`
      document.querySelector('#ingest-chart').dispatchEvent(new KeyboardEvent('keydown', { key: 'End' }));
      document.querySelector('#ingest-chart .reading').textContent`);
    assert.equal(picked, '0/s · now');
    await page.press('#ingest-chart', 'ArrowLeft');
    await refreshes(page, 4);
    assert.match(await textOf(page, '#ingest-chart .reading'), /^0\/s · \d+ s ago$/);
  });

  test('says when the connection is lost, and claims no rates until it is back', async (t) => {
    const client = await filled(t);
    const { page } = await openPage(t, client.server.url);
    await page.waitForSelector('#ingest-rate:text-is("0")');
    await client.server.close();
    await page.waitForSelector('#state[data-state="lost"]');
    await expectUnknown(page);
    client.server = await serve(client.store, { port: Number(new URL(client.server.url).port) });
    await page.waitForSelector('#ingest-rate:text-is("0")');
    await client.store.close();
    await page.getByText('Unavailable', { exact: true }).waitFor();
    await expectUnknown(page);
  });
});

async function expectUnknown(page: Page): Promise<void> {
  const figures = ['#ingest-rate', '#latency-p50', '#latency-p99', '#ring dd', '#streams td[data-label="records/s"]'];
  for (const figure of figures) assert.equal(await textOf(page, figure), 'unknown', figure);
  assert.equal(await page.isVisible('#ingest-chart svg'), false);
}

suite('dashboard: what it says is true', { skip: reason }, () => {
  test('JSON keeps its digits, keys and escapes', async (t) => {
    const client = await served(t);
    const numbers = ['9007199254740993', '0.10000000000000000001', '1e400', '-0', '1.0'];
    const deep = '['.repeat(2_000) + ']'.repeat(2_000);
    const keys = String.raw`{"b":"\u00e9\/ ,:{ }\"\\","2":{ },"1":[],"b":null}`;
    await (await client.store.stream('a')).appendMany([`[${numbers.join()}]`, keys, deep, '{"a":1,}']);
    const { page } = await openPage(t, `${client.server.url}/#/streams/a`);
    await page.waitForSelector('#records tr');
    assert.deepEqual(await page.locator('#records pre').allTextContents(), [
      `[\n  ${numbers.join(',\n  ')}\n]`,
      ['{', String.raw`  "b": "\u00e9\/ ,:{ }\"\\",`, '  "2": {},', '  "1": [],', '  "b": null', '}'].join('\n'),
      deep,
      '{"a":1,}',
    ]);
  });

  test('the newest and older pages are full where compaction has left gaps', async (t) => {
    const client = await served(t);
    const prices = await client.store.stream('prices', { cleanup: 'compact' });
    await prices.appendMany(numbered(600).map((value, index) => ({ value, key: index % 10 === 0 ? value : 'often' })));
    await client.store.flush();
    await client.store.compact({ force: true });
    const { page } = await openPage(t, `${client.server.url}/#/streams/prices`);
    const expectPage = (first: number, last: number): Promise<unknown> =>
      page.waitForSelector(`#records:has(tr:first-child[data-key="${first}"]) tr:last-child[data-key="${last}"]`);
    await expectPage(360, 599);
    await page.click('#older');
    await expectPage(110, 350);
    await page.click('#older');
    await expectPage(0, 100);
    await page.click('#newer');
    await expectPage(110, 350);
  });

  test('a read-only server knows no rates', async (t) => {
    const writer = await filled(t);
    await writer.store.flush();
    const reader = await serve(await writer.folder.open({ readOnly: true }), { port: 0 });
    atEnd(t, () => reader.close());
    const { page } = await openPage(t, reader.url);
    await refreshes(page, 3);
    await expectUnknown(page);
    assert.match(await textOf(page, '#scope'), /known only to the writer/);
    await expectAccessible(page, 'read-only');
  });

  test('figures that leave out other writers say so', async (t) => {
    const shared = await served(t, {}, (await sharedStores()).options);
    const { page } = await openPage(t, shared.server.url);
    await page.getByRole('heading', { name: 'Ingest of this process' }).waitFor();
    const threaded = await served(t);
    await threaded.store.producer();
    await page.goto(threaded.server.url);
    await page.getByRole('heading', { name: 'Ingest of this thread' }).waitFor();
  });

  test('live records follow a stream of less than a page, also through a truncation', async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    await orders.append('first');
    const { page } = await openPage(t, `${client.server.url}/#/streams/orders`);
    await page.getByText('first', { exact: true }).waitFor();
    await Promise.all([page.waitForResponse(/\/follow\?/), page.check('#tail')]);
    await orders.append('second');
    await page.getByText('second', { exact: true }).waitFor();
    await orders.truncate({ after: 0 });
    await orders.append('replaced');
    await page.getByText('replaced', { exact: true }).waitFor();
  });
});

suite('dashboard: the records that are there', { skip: reason, concurrency: 3 }, () => {
  test('Live shows every record once with the newest in sight, and goes on after a pause', async (t) => {
    const { page, orders, errors } = await browsing(t, numbered(5), '', NARROW);
    await page.check('#tail');
    for (let round = 0; round < 10; round += 1) await orders.appendMany(numbered(10, 'line\u2028break'));
    await expectOffsets(page, range(0, 105));
    assert.ok(await isInWindow(page, '#records tr:last-child'));
    assert.ok(await isInWindow(page, '#tail'));
    await page.uncheck('#tail');
    await orders.appendMany(numbered(200));
    await refresh(page);
    await page.waitForSelector('#about dd:text-is("305")');
    await expectOffsets(page, range(0, 105));
    await page.check('#tail');
    await expectOffsets(page, range(0, 305));
    assert.deepEqual(errors, []);
  });

  test('Live counts what it skips of 100,000 records a second, and keeps 2,000 rows', async (t) => {
    const { page, orders, client } = await browsing(t, ['first']);
    await expectOffsets(page, [0]);
    const burst = numbered(100_000);
    // Live asks once a second. Tied to that, the load stays the same on a slow machine.
    let isBusy = true;
    await page.route(/\/follow\?/, async (route) => {
      if (isBusy) await orders.appendMany(burst);
      await route.continue();
    });
    await page.check('#tail');
    await page.waitForSelector('#records:has(.gap):not(:has([data-key="0"]))');
    isBusy = false;
    const offset = await orders.append('last');
    await page.waitForSelector(`#records tr:last-child[data-key="${offset}"]`);
    const rows = await page.evaluate<[string, string][]>(
      "[...document.querySelectorAll('#records tr')].map((row) => [row.dataset.key, row.textContent])",
    );
    assert.equal(rows.length, 2_000);
    let next = Number(rows[0]?.[0]);
    for (const [key, text] of rows) {
      assert.equal(Number(key), next);
      next += Number(/^Live skipped ([\d,]+) records here/.exec(text)?.[1]?.replaceAll(',', '') ?? 1);
    }
    assert.match(await textOf(page, '#records-note'), /^Live skipped [\d,]+ records in total/);
    const gap = page.locator('#records .gap a').last();
    const [first = 0, last] = (await gap.innerText()).match(/[\d,]+/g)!.map((text) => Number(text.replaceAll(',', '')));
    assert.ok(rows.some(([key]) => Number(key) === last! + 1));
    await gap.click();
    await expectOffsets(page, range(first, first + 2_000));
    await until('the follower has left', async () => (await client.get('/v1/overview')).json()['followers'] === 0);
  });

  test('a new stream of the same name shows none of the old records, also in Live', async (t) => {
    const { page, client } = await browsing(t, ['old', 'old']);
    const replace = async (values: string[]): Promise<void> => {
      await client.store.deleteStream('orders');
      await (await client.store.stream('orders')).appendMany(values);
    };
    await expectOffsets(page, [0, 1]);
    await page.getByRole('link', { name: 'All streams' }).click();
    await replace(['new', 'new', 'new']);
    await page.goBack();
    await page.waitForSelector('#records-notice:has-text("deleted and created again")');
    await expectOffsets(page, [0, 1]);
    assert.deepEqual(await page.locator('#records pre').allTextContents(), ['new', 'new']);
    await page.check('#tail');
    await replace(numbered(4));
    await expectOffsets(page, [0, 1, 2, 3]);
    assert.deepEqual(await page.locator('#records pre').allTextContents(), numbered(4));
    await client.store.deleteStream('orders');
    await page.waitForSelector('#notice:text("Stream not found.")');
    await expectOffsets(page, []);
  });

  test('the page says that its rows were replaced, also when paused on a link to a record', async (t) => {
    const { page, client } = await browsing(t, ['old', 'old']);
    await page.locator('#records a').last().click();
    await expectOffsets(page, [1]);
    await client.store.deleteStream('orders');
    await page.waitForSelector('#notice:text("Stream not found.")');
    const orders = await client.store.stream('orders');
    await orders.appendMany(numbered(3));
    await expectOffsets(page, [1, 2]);
    assert.match(await textOf(page, '#records-notice'), /deleted and created again/);
    await page.click('#oldest');
    await expectOffsets(page, [0, 1, 2]);
    assert.ok(await page.isHidden('#records-notice'));
    await orders.truncate({ after: 0 });
    await expectOffsets(page, [0]);
    assert.match(await textOf(page, '#records-notice'), /truncated or rolled back/);
  });

  test('failures are listed whatever the lag, the worst first, with a count of the others', async (t) => {
    const { store, server } = await served(t);
    const fail = async (name: string, records: number): Promise<void> => {
      const stream = await store.stream(name);
      await stream.appendMany(numbered(records));
      const stop = new AbortController();
      const options = { backoff: () => false as const, failed: () => undefined, signal: stop.signal };
      const running = consume(stream, 'mail', () => Promise.reject(new Error('down')), options);
      await until('all is dead', async () => (await stream.lags()).some((c) => c.deadLetters === records && !c.lag));
      stop.abort();
      await running;
    };
    await Promise.all(range(1, 8).map((records) => fail(`failing-${records}`, records)));
    for (const name of ['a', 'b', 'c']) {
      const stream = await store.stream(name);
      await stream.appendMany(numbered(2));
      await Promise.all(numbered(401).map((consumer) => stream.storeOffset(consumer, 0)));
    }
    const { page } = await openPage(t, server.url);
    await page.waitForSelector('#failures dd');
    assert.deepEqual(await page.locator('#failures > div').allTextContents(), [
      ...[7, 6, 5, 4, 3].map((letters) => `mail on failing-${letters}${letters} dead letters`),
      'More failing consumers2',
    ]);
    await page.getByRole('link', { name: 'More failing consumers' }).click();
    await page.waitForSelector('#lags tr:nth-child(7) a:text-is("failing-1")');
    assert.match(store.metrics(), /^millrace_consumer_dead_letters_total\{stream="failing-1",consumer="mail"\} 1$/m);
  });

  test('two times select all records between them in a stream that is not sorted, and no others', async (t) => {
    const hours = range(0, 200).map((index) => (index * 7) % 24);
    const records = hours.map((hour) => ({ value: 'v', timestamp: Date.UTC(2026, 0, 1, hour) }));
    const { page } = await browsing(t, records);
    const matches = range(0, 200).filter((offset) => [3, 4, 5, 6].includes(hours[offset] ?? 0));
    await search(page, { since: '2026-01-01 03:00', until: '2026-01-01 07:00' });
    await expectOffsets(page, matches.slice(0, 25));
    await page.click('#newer');
    await expectOffsets(page, matches.slice(25));
    assert.ok(await page.isDisabled('#newer'));
    await search(page, { since: '2026-01-02' });
    await page.waitForSelector('#records-notice:text("Since must not be later than Until.")');
  });

  test('a duration in any unit that the server takes is the time so long ago', async (t) => {
    const records = [200, 3, 2, 1].map((hours) => ({ value: 'v', timestamp: Date.now() - hours * 3_600_000 }));
    const { page } = await browsing(t, records);
    await search(page, { since: '1w', until: ' 1h30m ' });
    await expectOffsets(page, [1, 2]);
    await search(page, { since: '2.5h', until: '500ms' });
    await expectOffsets(page, [2, 3]);
  });

  test('a search goes on where the server has ended a page early', async (t) => {
    const { page } = await browsing(t, numbered(40));
    await expectOffsets(page, range(15, 40));
    const headers = { 'millrace-more': 'true', 'millrace-next': 'before=30' };
    await page.route(/records\?.*before=40.*since/, (route) => route.fulfill({ headers, body: '' }));
    await page.evaluate("location.hash = '#/streams/orders?since=2020-01-01'");
    await expectOffsets(page, range(5, 30));
  });

  test('the address holds the offset and the filters by key and field, which Live keeps', async (t) => {
    const record = (id: number) => ({ key: id % 2 === 0 ? `a&b ${IMAGE}` : 'odd', value: `{"n":${id % 500}}` });
    const { page, orders } = await browsing(t, range(0, 2_000).map(record));
    await search(page, { from: ' 1,233 ' });
    await expectOffsets(page, range(1_233, 1_258));
    await search(page, { from: '1', key: `a&b ${IMAGE}`, where: 'n=4' });
    await expectOffsets(page, [4, 504, 1_004, 1_504]);
    await page.reload();
    await expectOffsets(page, [4, 504, 1_004, 1_504]);
    assert.equal(await page.inputValue('#key'), `a&b ${IMAGE}`);
    await page.check('#tail');
    await orders.appendMany([record(3), record(4), record(6)]);
    await expectOffsets(page, [4, 504, 1_004, 1_504, 2_001]);
    await page.click('#records a:text-is("504")');
    await expectOffsets(page, range(504, 529));
    await page.goBack();
    await expectOffsets(page, [4, 504, 1_004, 1_504, 2_001]);
    await search(page, { where: 'n:4' });
    await page.waitForSelector('#records-notice:has-text("Condition cannot be")');
    await search(page, { from: '1,2' });
    await page.waitForSelector('#records-notice:text("From must be an offset, such as 1,233.")');
  });

  test('an empty page takes new records, and loses those that are trimmed', async (t) => {
    const { page, orders } = await browsing(t, []);
    await page.getByText('No records here.').waitFor();
    await orders.appendMany(['a', 'b']);
    await refresh(page);
    await expectOffsets(page, [0, 1]);
    assert.ok(await page.isHidden('#records-note'));
    await orders.trim(2);
    await refresh(page);
    await page.getByText('No records here.').waitFor();
    await expectOffsets(page, []);
  });

  test('an offset that was compacted, trimmed or never written has a note', async (t) => {
    const records = ['a', 'b', 'c', 'b'].map((key) => ({ key, value: key }));
    const { page, orders, client } = await browsing(t, records, '?from=1');
    await expectOffsets(page, [1, 2, 3]);
    assert.ok(await page.isHidden('#records-note'));
    await orders.configure({ cleanup: 'compact' });
    await client.store.flush();
    await client.store.compact({ force: true });
    await page.getByText('The record at offset 1 was removed.').waitFor();
    await expectOffsets(page, [2, 3]);
    await orders.trim(3);
    await search(page, { from: '0' });
    await page.getByText('The record at offset 0 was removed.').waitFor();
    await expectOffsets(page, [3]);
    await search(page, { from: '1000' });
    await page.getByText('No record has the offset 1,000 yet.').waitFor();
  });

  test('a binary value is shown whole, and control characters are never invisible', async (t) => {
    const { page } = await browsing(t, [Buffer.alloc(2_000, 255), Buffer.of(0, 0, 0, 42)]);
    await page.click('#records summary');
    assert.equal((await page.innerText('#records details pre')).match(/ ff/g)?.length, 2_000);
    assert.match(await textOf(page, '#records tr:last-child pre'), /^0000 {2}00 00 00 2a /);
    await page.selectOption('#view', 'text');
    assert.equal(await textOf(page, '#records tr:last-child pre'), String.raw`\x00\x00\x00*`);
  });

  test('a server that stops is noticed at the newest row and by a download, and Live goes on after it', async (t) => {
    const { page, orders, client } = await browsing(t, numbered(30), '', NARROW);
    await page.check('#tail');
    await orders.append('v'.repeat(10_000));
    await expectOffsets(page, range(5, 31));
    await client.server.close();
    await page.getByRole('button', { name: 'download' }).click();
    await page.getByText('The download failed. The server does not answer.').waitFor();
    await page.waitForSelector('#notice');
    assert.ok((await page.evaluate<number>('scrollY')) > 100 && (await isInWindow(page, '#notice')));
    await orders.append('meanwhile');
    client.server = await serve(client.store, { port: Number(new URL(client.server.url).port) });
    await refresh(page);
    await expectOffsets(page, range(5, 32));
    assert.equal(await page.locator('.notice:visible').count(), 0);
  });

  for (const kind of ['a shared store', 'a read-only server']) {
    test(`${kind} shows the records, the consumers and the replaced streams of another writer`, async (t) => {
      const options = kind === 'a shared store' ? (await sharedStores()).options : undefined;
      const writer = await served(t, {}, options);
      const orders = await writer.store.stream('orders');
      await orders.appendMany(numbered(3).map((value) => ({ value, timestamp: Date.now() - 50 * 3_600_000 })));
      await orders.storeOffset('billing', 0, { durable: true });
      const other = await serve(await writer.folder.open(options ?? { readOnly: true }), { port: 0 });
      atEnd(t, () => other.close());
      const { page } = await openPage(t, `${other.url}/#/streams/orders`);
      await page.waitForSelector('#consumers tr:has-text("billing") td:text-is("2 d 2 h")');
      await page.check('#tail');
      await orders.append('later');
      await expectOffsets(page, [0, 1, 2, 3]);
      await writer.store.deleteStream('orders');
      await (await writer.store.stream('orders')).appendMany(numbered(5, 'new'));
      await expectOffsets(page, range(0, 5));
      assert.deepEqual(await page.locator('#records pre').allTextContents(), numbered(5, 'new'));
    });
  }

  test('Kafka groups are listed with their lag and its age, also before their first record', async (t) => {
    const { store, server } = await served(t);
    const records = numbered(3).map((value) => ({ value, timestamp: Date.now() - 50 * 3_600_000 }));
    await (await store.stream('orders')).appendMany(records);
    const client = await (await startKafka(t, {}, store)).connect();
    for (const [committedOffset, groupId] of ['idle', 'busy'].entries()) {
      const topics = [
        { name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: BigInt(committedOffset) }] },
      ];
      await client.call('OffsetCommit', 8, { groupId, topics });
    }
    const { page } = await openPage(t, `${server.url}/#/consumers`);
    await page.waitForSelector('#lags tr');
    const rows = await page.locator('#lags tr').allTextContents();
    assert.deepEqual(rows, ['idleordersnone32 d 2 h', 'busyorders022 d 2 h']);
    await page.click('#lags a');
    await page.waitForSelector('#consumers tr:has-text("idle") td:text-is("2 d 2 h")');
  });
});

/** The offsets of `paid` orders are multiples of `every`. The field, its value and their key hold markup. */
const PAID = JSON.stringify({ '<i>status': SCRIPT });
const ordersFrom = (from: number, to: number, every = 2) =>
  range(from, to).map((offset) => {
    const isPaid = offset % every === 0;
    return {
      key: isPaid ? IMAGE : 'other',
      value: JSON.stringify({ '<i>status': isPaid ? SCRIPT : 'open', n: offset % 3 }),
    };
  });
const multiples = (every: number, from: number, to: number) => range(from, to).filter((offset) => offset % every === 0);

async function expectNoMarkup({ page, errors }: Opened): Promise<void> {
  assert.equal(await page.locator('main :is(img, script, b[onclick])').count(), 0);
  assert.deepEqual(errors, []);
}

suite('dashboard: keeps its place', { skip: reason }, () => {
  test('an address shows the same rows in another window and after Back, and says when they are gone', async (t) => {
    const { page, orders } = await browsing(t, ordersFrom(0, 200));
    await search(page, { where: PAID });
    await expectOffsets(page, multiples(2, 150, 200));
    await orders.appendMany(ordersFrom(200, 400));
    const other = await openPage(t, page.url());
    await expectOffsets(other.page, multiples(2, 150, 200));
    assert.equal(await other.page.inputValue('#where'), PAID);
    await page.click('#older');
    await expectOffsets(page, multiples(2, 100, 150));
    await page.goBack();
    await expectOffsets(page, multiples(2, 150, 200));
    await orders.trim(190);
    await other.page.getByText('The records before offset 190 were removed.').waitFor();
    await expectOffsets(other.page, multiples(2, 190, 200));
    await orders.trim(300);
    await expectOffsets(other.page, []);
    await other.page.click('#newer');
    await expectOffsets(other.page, multiples(2, 300, 350));
    await expectNoMarkup(other);
  });

  test('a duration becomes a time in the address, and a paused Live its offsets', async (t) => {
    const records = [90, 30, 20].map((minutes) => ({ value: IMAGE, timestamp: Date.now() - minutes * 60_000 }));
    const { page, orders } = await browsing(t, records, '?since=1h');
    await expectOffsets(page, [1, 2]);
    await page.clock.setFixedTime(Date.now() + 3_600_000);
    await orders.append(IMAGE);
    await expectOffsets(page, [1, 2, 3]);
    await page.reload();
    await expectOffsets(page, [1, 2, 3]);
    assert.match(await page.inputValue('#since'), /^\d{4}-/);
    await page.check('#tail');
    await page.reload();
    await expectOffsets(page, [1, 2, 3]);
    await orders.appendMany(numbered(60));
    await expectOffsets(page, range(1, 64));
    await page.uncheck('#tail');
    await orders.appendMany(numbered(60));
    await page.reload();
    await expectOffsets(page, range(1, 64));
  });

  test('Live shows all of a backlog that does not grow', async (t) => {
    const { page, orders } = await browsing(t, [IMAGE]);
    await expectOffsets(page, [0]);
    await page.check('#tail');
    await page.uncheck('#tail');
    await orders.appendMany(numbered(1_300));
    await page.check('#tail');
    await page.getByText('Live is catching up.').waitFor();
    await expectOffsets(page, range(0, 1_301));
    assert.ok(await page.isHidden('#records-note'));
  });

  test('Live counts its backlog in matches, however many other records arrive', async (t) => {
    const opened = await browsing(t, ordersFrom(0, 1), `?key=${encodeURIComponent(IMAGE)}`);
    const { page, orders } = opened;
    await expectOffsets(page, [0]);
    await page.check('#tail');
    await page.uncheck('#tail');
    await orders.appendMany(ordersFrom(1, 15_001, 50));
    await page.check('#tail');
    await expectOffsets(page, multiples(50, 0, 15_001));
    await page.uncheck('#tail');
    await orders.appendMany(ordersFrom(15_001, 16_301, 1));
    page.on('request', (request) => request.url().includes('/follow?') && orders.appendMany(numbered(2_000)));
    await page.check('#tail');
    await expectOffsets(page, [...multiples(50, 0, 15_001), ...range(15_001, 16_301)]);
    page.removeAllListeners('request');
    await expectNoMarkup(opened);
  });

  test('Live goes on from an event that has only an id', async (t) => {
    const { page, orders } = await browsing(t, ordersFrom(0, 1), '?key=none');
    await page.getByText('No records here match').waitFor();
    const body = 'retry: 2000\nid: +0:token\n\n: heartbeat\n\nid: 40:token\n\n';
    await page.route(/follow\?.*from=1&/, async (route) => {
      await orders.appendMany(numbered(50));
      await route.fulfill({ body });
    });
    await Promise.all([page.waitForRequest(/follow\?.*from=41&/), page.check('#tail')]);
    await expectOffsets(page, []);
  });

  test('Older and Newer repeat no row, never lead to an empty page, and keep the focus', async (t) => {
    const opened = await browsing(t, [...numbered(10), ...ordersFrom(10, 410, 10)]);
    const { page, orders } = opened;
    await search(page, { key: IMAGE });
    await expectOffsets(page, multiples(10, 160, 410));
    await page.press('#older', 'Enter');
    await expectOffsets(page, multiples(10, 10, 160));
    assert.ok(await page.isDisabled('#older'));
    for (const key of ['Enter', 'Tab', 'Enter']) await page.keyboard.press(key);
    await expectOffsets(page, multiples(10, 160, 410));
    await orders.appendMany(numbered(30));
    await page.waitForSelector('#about dd:text-is("440")');
    await page.keyboard.press('Enter');
    await page.getByText('No newer record was found.').waitFor();
    await expectOffsets(page, multiples(10, 160, 410));
    assert.ok(await page.isDisabled('#newer'));
    assert.equal(await page.evaluate('document.activeElement.id'), 'newer');
    await expectNoMarkup(opened);
  });

  test('every condition of an address applies, and has a field', async (t) => {
    const query = `?where=${encodeURIComponent(PAID)}&where=n=0`;
    const opened = await browsing(t, ordersFrom(0, 60), query);
    const { page } = opened;
    const fields = page.locator('#browse [name="where"]');
    await expectOffsets(page, multiples(6, 0, 60));
    assert.deepEqual(await Promise.all((await fields.all()).map((field) => field.inputValue())), [PAID, 'n=0', '']);
    await expectAccessible(page, 'several conditions');
    await fields.nth(1).fill('');
    await fields.nth(2).fill('n=1');
    await page.keyboard.press('Enter');
    await expectOffsets(
      page,
      range(0, 10).map((index) => 6 * index + 4),
    );
    await fields.nth(0).fill('');
    await fields.nth(2).press('Enter');
    await expectOffsets(
      page,
      range(0, 20).map((index) => 3 * index + 1),
    );
    assert.equal(await page.evaluate('document.activeElement.name'), 'where', 'the focus outlasts its field');
    await expectNoMarkup(opened);
  });

  test('texts and comparisons filter a page and Live', async (t) => {
    const opened = await browsing(t, ordersFrom(0, 12));
    const { page, orders } = opened;
    await search(page, { text: SCRIPT, where: 'n>=1' });
    await expectOffsets(page, [2, 4, 8, 10]);
    await page.check('#tail');
    await orders.appendMany(ordersFrom(12, 16));
    await expectOffsets(page, [2, 4, 8, 10, 14]);
    assert.equal(await page.locator('#browse [data-name="contains"]').count(), 2);
    await expectNoMarkup(opened);
  });

  test('Go adds one entry to the history, and a link to a record does not narrow the next filter', async (t) => {
    const { page } = await browsing(t, ordersFrom(0, 40));
    await expectOffsets(page, range(15, 40));
    await page.click('#records a:text-is("30")');
    await expectOffsets(page, range(30, 40));
    for (let presses = 0; presses < 3; presses += 1) {
      await search(page, { key: IMAGE });
      await expectOffsets(page, multiples(2, 0, 40));
      if (presses === 1) await page.reload();
    }
    await page.goBack();
    await expectOffsets(page, range(30, 40));
  });

  test('the search for streams survives a reload and Back', async (t) => {
    const opened = await openPage(t, (await filled(t)).server.url);
    const { page } = opened;
    const name = '<b onclick=1>bold';
    await page.fill('#filter', '<b onclick=');
    await expectRows(page, name, name);
    await page.reload();
    await expectRows(page, name, name);
    await page.click('#streams a');
    await page.getByText('No records here.').waitFor();
    await page.goBack();
    await page.waitForSelector('#streams-count:text("1 of 3")');
    assert.equal(await page.inputValue('#filter'), '<b onclick=');
    await expectNoMarkup(opened);
  });
});

suite('dashboard: losses, retries and long values', { skip: reason }, () => {
  test('a consumer whose records retention has removed is a failure, also for a read-only server', async (t) => {
    const { store, server, folder } = await served(t);
    const name = '<b onclick=1>logs';
    const stream = await store.stream(name);
    await stream.appendMany(numbered(713).map((value) => ({ value, timestamp: Date.now() - 2 * 3_600_000 })));
    await stream.storeOffset(IMAGE, 99, { durable: true });
    await store.flush();
    await stream.appendMany(numbered(10));
    await stream.configure({ retention: { maxAge: 3_600_000 } });
    await store.flush();
    await store.compact();
    assert.equal((await stream.info()).firstOffset, 713);
    const reader = await serve(await folder.open({ readOnly: true }), { port: 0 });
    atEnd(t, () => reader.close());
    const opened = await openPage(t, 'about:blank');
    const { page } = opened;
    for (const { url } of [server, reader]) {
      await page.goto(url);
      await page.waitForSelector('#behind dd');
      assert.equal(await textOf(page, '#failures'), `${IMAGE} on ${name}overtaken`);
      assert.equal(await textOf(page, '#behind dd'), '10 · overtaken');
      await page.click('#failures a');
      await page.waitForSelector('#consumers .last-error:has-text("overtaken")');
      assert.ok(await page.isHidden('#consumers-empty'));
    }
    await stream.trim(723);
    await page.waitForSelector('#about dt:text-is("Offsets") + dd:text-is("none")');
    await expectNoMarkup(opened);
  });

  test('records that wait for a retry have an age, in a table that fits 820 pixels', async (t) => {
    const { store, server } = await served(t);
    const name = `<b onclick=1>${'orders.'.repeat(8)}eu`;
    const stream = await store.stream(name);
    await stream.appendMany(numbered(4, IMAGE).map((value) => ({ value, timestamp: Date.now() - 5 * 3_600_000 })));
    await leaveWaiting(stream);
    const opened = await openPage(t, `${server.url}/#/consumers`, { viewport: { width: 820, height: 800 } });
    const { page } = opened;
    for (const table of ['#lags', '#consumers']) {
      await page.waitForSelector(`${table} td:text-matches("^5 h \\\\d+ min$")`);
      assert.ok((await page.locator(`${table} th`).boundingBox())!.width > 150, table);
      const count = (await page.locator(`${table} .retries a`).boundingBox())!;
      assert.ok(count.x + count.width < 820, table);
      assert.equal(await page.evaluate<number>('document.documentElement.scrollWidth'), 820);
      if (table === '#lags') await page.click('#lags a');
    }
    await expectNoMarkup(opened);
  });

  test('a line with colour codes is text, and the preview of large JSON is indented', async (t) => {
    const items = Array.from({ length: 400 }, (_, id) => ({ id, note: `a, ${IMAGE}` }));
    const others = ['[INFO] started ', '[1 2 ', '[12] "a" ', '{}]'].map((start) => start.repeat(2_000));
    const large = [{ items }, { text: 'a: "b", '.repeat(2_000) }];
    const opened = await browsing(t, [
      `\x1b[31m${IMAGE}\x1b[0m`,
      ...large.map((value) => JSON.stringify(value)),
      ...others,
    ]);
    await expectOffsets(opened.page, range(0, 7));
    const [line, ...previews] = await opened.page.locator('#records pre').allTextContents();
    assert.equal(line, IMAGE);
    for (const [index, value] of large.entries()) {
      const shown = previews[index]!.trimEnd();
      assert.ok(shown.length > 4_096);
      assert.equal(shown, JSON.stringify(value, undefined, 2).slice(0, shown.length));
    }
    assert.deepEqual(
      previews.slice(2),
      others.map((text) => text.slice(0, 4_096)),
    );
    await opened.page.selectOption('#view', 'text');
    assert.equal(await textOf(opened.page, '#records pre'), String.raw`\x1b[31m${IMAGE}\x1b[0m`);
    await expectNoMarkup(opened);
  });
});

const TENANTS = ['logs.<b onclick=1>a&b:c?', `logs.${'long.'.repeat(20)}eu`];
const MINUTE = 60_000;
const FOUND = "[...document.querySelectorAll('#found th')].map((cell) => cell.textContent)";

/** The rows of the search for the lines with these numbers, which take turns between the two tenants. */
const rowsOf = (lines: number[]): string[] => lines.map((line) => `${TENANTS[line % 2]} ${line >> 1}`).reverse();

async function expectFound(page: Page, lines: number[]): Promise<void> {
  const shown = (): Promise<string[]> => page.evaluate(FOUND);
  const expected = rowsOf(lines);
  await until('the rows', async () => String(await shown()) === String(expected), PATIENCE).catch(() => undefined);
  assert.deepEqual(await shown(), expected);
}

/** The search page of a store with these many lines, a minute apart. Every third is an error that holds markup. */
async function searching(t: TestContext, lines: number, query = '', viewport = WIDE) {
  const client = await served(t);
  const start = Date.now() - (lines - 0.5) * MINUTE;
  const append = async (numbers: number[]): Promise<void> => {
    for (const [index, name] of TENANTS.entries()) {
      const own = numbers.filter((line) => line % 2 === index);
      const records = own.map((line) => ({
        key: IMAGE,
        value: JSON.stringify(line % 3 === 0 ? { level: 50, '<i>msg': SCRIPT, line } : { level: 30, line }),
        timestamp: start + line * MINUTE,
      }));
      await (await client.store.stream(name)).appendMany(records);
    }
  };
  await append(range(0, lines));
  return { client, append, ...(await openPage(t, `${client.server.url}/#/search${query}`, { viewport })) };
}

async function searchAll(page: Page, fields: Record<string, string>): Promise<void> {
  for (const [id, text] of Object.entries(fields)) await page.fill(`#search-${id}`, text);
  await page.press('#search-prefix', 'Enter');
}

suite('dashboard: the search across streams', { skip: reason }, () => {
  test('finds by prefix, time, conditions and text, shows markup as text, and fits narrow windows', async (t) => {
    const opened = await searching(t, 120, '', { width: 820, height: 800 });
    const { page, client } = opened;
    await (await client.store.stream('other')).append(JSON.stringify({ level: 50, '<i>msg': SCRIPT }));
    assert.ok(await page.isHidden('#search-results'));
    await searchAll(page, { prefix: 'logs.', since: '1h', until: '10m', key: IMAGE, where: 'level>=50', text: SCRIPT });
    await expectFound(page, multiples(3, 60, 110));
    assert.equal(await textOf(page, '#search-status'), '17 records. There are no more.');
    assert.ok(await page.isDisabled('#search-more'));
    await page
      .locator('#search [name="where"]')
      .nth(1)
      .fill(JSON.stringify({ '<i>msg': SCRIPT, line: { lt: 70 } }));
    await page.keyboard.press('Enter');
    await expectFound(page, [60, 63, 66, 69]);
    assert.equal(await textOf(page, '#found td.bytes'), IMAGE);
    await expectAccessible(page, 'the search');
    for (const width of [820, NARROW.width]) {
      await page.setViewportSize({ width, height: 800 });
      assert.equal(await page.evaluate<number>('document.documentElement.scrollWidth'), width);
      assert.ok((await page.locator('#found th').first().boundingBox())!.width > 150);
    }
    await searchAll(page, { prefix: IMAGE });
    await page.getByText('No record matches.').waitFor();
    await expectNoMarkup(opened);
  });

  test('an address shows the same rows later, after More and after Back', async (t) => {
    const { page, append } = await searching(t, 300);
    await searchAll(page, { since: '250m' });
    await expectFound(page, range(200, 300));
    await page.click('#search-more');
    await expectFound(page, range(100, 300));
    await append(range(300, 310));
    const other = await openPage(t, 'about:blank');
    await other.page.clock.setFixedTime(Date.now() + 600 * MINUTE);
    await other.page.goto(page.url());
    await expectFound(other.page, range(100, 300));
    assert.ok(await other.page.getByText('This address leaves out newer records.').isVisible());
    await other.page.click('#search-more');
    await expectFound(other.page, range(50, 300));
    for (let presses = 0; presses < 2; presses += 1) {
      await searchAll(page, { where: 'level=50' });
      await expectFound(page, multiples(3, 50, 310));
    }
    await page.goBack();
    await expectFound(page, range(100, 300));
    assert.equal(await page.inputValue('#search-where'), '');
    await expectNoMarkup(other);
  });

  test('a row leads to its record, and Back to that row without another search, by keyboard alone', async (t) => {
    const opened = await searching(t, 200);
    const { page, client } = opened;
    const searches = t.mock.method(client.store, 'search');
    await page.press('#overview-link', 'Enter');
    await page.press('#search-link', 'Enter');
    await page.waitForSelector('#search');
    await page.keyboard.press('Tab');
    await page.keyboard.type('logs.');
    await page.keyboard.press('Enter');
    await expectFound(page, range(100, 200));
    await page.focus('#search-form button');
    for (const key of ['Tab', 'Tab', 'Enter']) await page.keyboard.press(key);
    await expectFound(page, range(0, 200));
    assert.equal(await page.evaluate('document.activeElement.id'), 'search-more');
    await page.press('#found tr:nth-child(140) a', 'Enter');
    await expectOffsets(page, range(30, 55));
    assert.equal(await textOf(page, '#stream-name'), TENANTS[0]);
    await page.goBack();
    await page.waitForSelector('#found a:focus');
    assert.equal(await textOf(page, ':focus'), `${TENANTS[0]} 30`);
    assert.ok((await isInWindow(page, ':focus')) && (await isInWindow(page, '#search-more')));
    assert.equal(searches.mock.callCount(), 2);
    await expectNoMarkup(opened);
  });

  test('shows its progress, and More goes on after Stop, a failure or another view', async (t) => {
    const { page } = await searching(t, 60);
    // The server ends each page after 15 records, and answers only as many requests as the test allows.
    let allowed = 1;
    await page.route(/v1\/search/, async (route) => {
      if (allowed === 0) return;
      allowed -= 1;
      await route.continue({
        url: route
          .request()
          .url()
          .replace(/limit=\d+/, 'limit=15'),
      });
    });
    const ends = async (act: () => Promise<unknown>): Promise<unknown> =>
      Promise.all([page.waitForEvent('requestfailed'), act()]);
    await searchAll(page, { since: '60m' });
    await expectFound(page, range(45, 60));
    assert.match(await textOf(page, '#search-status'), /^Searching: 15 records, back to \d{4}-.* UTC\.$/);
    const share = Number(await page.getAttribute('#search-progress', 'value'));
    assert.ok(share > 0.2 && share < 0.3, String(share));
    await expectAccessible(page, 'a running search');
    await ends(() => page.press('#search-stop', 'Enter'));
    assert.match(await textOf(page, '#search-status'), /^Stopped: 15 records/);
    assert.ok((await page.isHidden('#search-progress')) && (await page.isDisabled('#search-stop')));
    assert.equal(await page.evaluate('document.activeElement.id'), 'search-stop');
    await page.route(/v1\/search/, (route) => route.abort(), { times: 1 });
    await page.click('#search-more');
    await page.waitForSelector('#search-notice:has-text("The server does not answer.")');
    allowed = 1;
    await page.click('#search-more');
    await expectFound(page, range(30, 60));
    assert.ok(await page.isHidden('#search-notice'));
    await ends(() => page.click('#overview-link'));
    allowed = Infinity;
    await page.goBack();
    await page.click('#search-more');
    await expectFound(page, range(0, 60));
  });

  test('More goes on at a new address after 2,000 rows', async (t) => {
    const { page } = await searching(t, 2_010, '?limit=5000');
    await expectFound(page, range(10, 2_010));
    await page.click('#search-more');
    await expectFound(page, range(0, 10));
  });

  test('an address that was cut short offers no More, and Search starts again with its filters', async (t) => {
    const { page } = await searching(t, 6, '?where=level>=50&after=1799');
    await page.waitForSelector('#search-notice:has-text("1799")');
    assert.ok(await page.isHidden('#search-results'));
    await searchAll(page, {});
    await expectFound(page, [0, 3]);
  });

  test('a refusal stands at its field, and the server takes each example of the help', async (t) => {
    const { page, client } = await searching(t, 6, '?where=level>=50');
    await expectFound(page, [0, 3]);
    const expectRefusal = async (value: string, text: RegExp): Promise<void> => {
      await page.waitForSelector('.browse:has([aria-invalid="true"]:focus) + #search-notice');
      assert.equal(await page.inputValue('[aria-invalid="true"]'), value);
      assert.match(await page.evaluate('document.activeElement.ariaDescribedByElements[0].textContent'), text);
      assert.ok(await page.isHidden('#search-results'));
    };
    for (const condition of ['level', `level=${IMAGE.repeat(3)},60`]) {
      await page.locator('#search [name="where"]').nth(1).fill(condition);
      await searchAll(page, {});
      await expectRefusal(condition, /^Condition cannot be "level.*: \w/);
    }
    await expectAccessible(page, 'a refusal');
    assert.equal(await page.locator('main img').count(), 0);
    await page.fill('[aria-invalid="true"]', '');
    await searchAll(page, { prefix: 'logs.*' });
    await expectRefusal('logs.*', /^Prefix is not a pattern/);
    await searchAll(page, { prefix: '', until: 'noon' });
    await expectRefusal('noon', /^Until must be a time/);
    await searchAll(page, { until: '' });
    await expectFound(page, [0, 3]);
    assert.equal(await page.locator('[aria-invalid], .notice:visible').count(), 0);
    const examples = await page.locator('#search-help code').allTextContents();
    const answers = await Promise.all(
      examples.map((text) => client.get(`/v1/search?where=${encodeURIComponent(text)}`)),
    );
    assert.deepEqual([...new Set(answers.map(({ status }) => status))], [200]);
  });
});
