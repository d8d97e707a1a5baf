import assert from 'node:assert/strict';
import { test } from 'node:test';
import { s3 } from '../../../src/s3/index.ts';
import { openGateway } from '../../object/s3/gateway-fixture.ts';
import { until } from '../../support/child-processes.ts';
import { assertWhole, fill, Site } from './ownership-site.ts';

for (const kind of ['bucket', 'directory']) {
  test(`only a new store warns of another store's segments in its ${kind}`, async (t) => {
    const objects = kind === 'bucket' ? { objects: s3((await openGateway(t)).options) } : {};
    const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
    const warnings = (): string[] =>
      mock.calls.map((call) => JSON.stringify(call.arguments)).filter((text) => text.includes('FOREIGN_SEGMENTS'));
    const site = new Site(t);
    await fill(site.open(objects));
    assert.deepEqual(warnings(), []);
    const second = { ...objects, dir: site.beside('second') };
    const store = await site.open(second);
    await until('the warning', async () => warnings().length > 0);
    await fill(Promise.resolve(store));
    for (const options of [objects, second]) await assertWhole(site.open(options));
    assert.equal(warnings().length, 1);
    assert.match(warnings().join(), /another store's segments, such as segments\//);
  });
}
