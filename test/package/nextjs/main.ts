/** `npm run test:explore -- nextjs`: runs the recipe of docs/guides/deploying.md in Next.js, which it downloads. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { until } from '../../support/child-processes.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { type Ask, build, configure, HOST, install, NEXT, serving } from './application.ts';

const START = [NEXT, 'start', '--hostname', HOST];
const temporary = temporaryDirectory();
const app: string = join(temporary.path, 'app');

before(() => install(app));
beforeEach(() => {
  for (const name of ['data', '.next']) rmSync(join(app, name), { recursive: true, force: true });
});
after(() => temporary.remove());

async function writeAndRead(ask: Ask, offset = 0): Promise<void> {
  assert.equal((JSON.parse(await ask('/events', `event-${offset}`)) as { offset: number }).offset, offset);
  assert.deepEqual(JSON.parse(await ask('/flush', '')), { records: offset + 1, problems: [] });
  const items = Array.from({ length: offset + 1 }, (_, index) => `<li>event-${index}</li>`);
  assert.match(await ask('/'), new RegExp(`<ul>${items.join('')}</ul>`));
}

for (const [name, members] of Object.entries({ 'no configuration': '', "the guide's configuration": '...guide' })) {
  test(`with ${name}, the store survives a hot reload, a build and a restart`, async (t) => {
    configure(app, members);
    const append = (file: string, code: string): void => {
      const text = readFileSync(join(app, file), 'utf8');
      writeFileSync(join(app, file), text + code);
      t.after(() => writeFileSync(join(app, file), text));
    };
    append('lib/store.ts', "export const edition = 'first';");
    append(
      'app/events/route.ts',
      "import { edition } from '@/lib/store';\nexport const GET = () => new Response(edition);",
    );
    await serving(app, [NEXT, 'dev', '--hostname', HOST], async (ask) => {
      await writeAndRead(ask);
      const file = join(app, 'lib/store.ts');
      writeFileSync(file, readFileSync(file, 'utf8').replace("'first'", "'second'"));
      await until('the reload', async () => (await ask('/events')) === 'second');
      await writeAndRead(ask, 1);
      // The server holds the lock, so a build that opened the store would fail.
      build(app);
    });
    await serving(app, START, (ask) => writeAndRead(ask, 2));
  });
}

for (const bundler of ['--turbopack', '--webpack']) {
  test(`a standalone build with ${bundler} runs away from the project`, async () => {
    configure(app, "...guide, output: 'standalone'");
    build(app, bundler);
    const deployed = join(temporary.path, `deployed${bundler}`);
    cpSync(join(app, '.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
    for (const file of ['millrace/dist/bundle/kernel/chunk.wasm', 'lz4-wasm-nodejs/lz4_wasm_nodejs_bg.wasm']) {
      assert.ok(existsSync(join(deployed, 'node_modules', file)), file);
    }
    await serving(deployed, ['server.js'], writeAndRead);
  });
}
