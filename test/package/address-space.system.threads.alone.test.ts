/** Under `ulimit -v` a store works, or fails with an error that names the limit and loses nothing. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { LIBRARY, project, TOUR } from './project.ts';

const skip = process.platform === 'linux' && process.arch === 'x64' ? false : 'the limits are those of Linux x64';

function limited(gib: number, ...args: string[]): [string, ...string[]] {
  return ['sh', '-c', `ulimit -c 0; ulimit -v ${gib * 2 ** 20}; exec "$@"`, 'sh', process.execPath, ...args];
}

const START = `
  import { open } from ${LIBRARY};
  const options = { dir: process.argv[2], wal: { slots: 2, slotBytes: 65_536 } };
`;
const FILES = {
  'write.mjs': `${START}
    let step = 'open';
    try {
      const store = await open(options);
      store.on('flushFailed', () => (step = 'flush, repeated'));
      step = 'append';
      await (await store.stream('s')).append('a'.repeat(5_000));
      step = 'flush';
      await store.flush();
      await store.close();
    } catch ({ code, message }) {
      console.log(step, code, message);
    }
  `,
  'read.mjs': `${START}
    const store = await open({ ...options, readOnly: process.argv[3] === 'read-only' });
    try {
      for await (const { value } of (await store.stream('s')).read({ from: 'first' })) console.log(value.length);
    } catch ({ code }) {
      console.log(code);
    }
    await store.close();
  `,
};

suite('an address-space limit', { skip }, () => {
  test('that fails the flush of an ingest leaves the report of what was kept', (t) => {
    const cli = join(import.meta.dirname, '..', '..', 'dist', 'bundle', 'cli.js');
    const ingest = limited(64, cli, 'ingest', 'store', 's');
    const output = project(t, {})(['sh', '-c', 'seq 3000000 | "$@" 2>&1; true', 'sh', ...ingest]);
    assert.match(output, /records .* offsets 0 to/);
  });

  test('leaves the text kernel off unless a store can spare its memory', (t) => {
    const module = JSON.stringify(new URL('../../src/codec/text-memory.ts', import.meta.url));
    const run = project(t, { 'app.mjs': `console.log((await import(${module})).textMemory() !== undefined);` });
    const commands = [
      limited(100, 'app.mjs'),
      limited(200, 'app.mjs'),
      limited(2, '--disable-wasm-trap-handler', 'app.mjs'),
    ];
    assert.deepEqual(
      commands.map((command) => run(command)),
      ['false\n', 'true\n', 'true\n'],
    );
  });

  // Each 10 GiB admit one more WebAssembly memory: checksums, the ring, the WAL thread's, the pool thread's.
  for (const gib of [6, 16, 26, 36, 46, 56]) {
    test(`of ${gib} GiB is named in the error`, (t) => {
      const run = project(t, FILES);
      const output = run(limited(gib, 'write.mjs', 'store'));
      assert.match(output, new RegExp(`ERR_MILLRACE_OUT_OF_MEMORY .*address space is limited to ${gib * 1024} MiB`));
      assert.doesNotMatch(output, /^flush ERR/, 'a worker that ends is replaced before the store gives up');
      const kept = run([process.execPath, 'read.mjs', 'store']);
      assert.equal(kept, output.startsWith('flush') ? '5000\n' : '');
    });
  }

  test('is not reported as a corrupt segment', (t) => {
    const run = project(t, FILES);
    run([process.execPath, 'write.mjs', 'store']);
    assert.equal(run(limited(16, 'read.mjs', 'store', 'read-only')), 'ERR_MILLRACE_OUT_OF_MEMORY\n');
  });

  test('that leaves no room for a thread fails the open, which works once there is room', (t) => {
    const program = `${START}
      import { readFileSync } from 'node:fs';
      await (await open(options)).close();
      const used = () => 1024 * /VmSize:\\s+(\\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))[1];
      gc();
      const ballast = [];
      while (48 * 2 ** 30 - used() > 150 * 2 ** 20) ballast.push(new ArrayBuffer(0, { maxByteLength: 2 ** 23 }));
      await open(options).catch(({ code }) => console.log(code));
      ballast.length = 0;
      gc();
      gc();
      await (await open(options)).close();
    `;
    const command = limited(48, '--disable-wasm-trap-handler', '--expose-gc', 'app.mjs', 'store');
    assert.equal(project(t, { 'app.mjs': program })(command), 'ERR_MILLRACE_OUT_OF_MEMORY\n');
  });

  test('leaves many diskless slots no room to grow for batches, but the default ones', (t) => {
    const program = `
      import { open } from ${LIBRARY};
      for (const slots of [8, 64]) {
        const store = await open({ dir: 'store', wal: false, diskless: { slots } });
        const records = new Array(9).fill(Buffer.alloc(4 * 2 ** 20));
        const committed = store.batch().append(await store.stream('s'), records).commit();
        await committed.catch(({ details }) => console.log(Math.round(details.maxBatchBytes / 2 ** 20)));
        await store.close();
      }
    `;
    assert.equal(project(t, { 'app.mjs': program })(limited(48, '--disable-wasm-trap-handler', 'app.mjs')), '32\n8\n');
  });

  test('of 48 GiB is enough with the flag that the error names', (t) => {
    const run = project(t, { 'app.mjs': `import { tour } from ${TOUR}; await tour(await import(${LIBRARY}), '.');` });
    run(limited(48, '--disable-wasm-trap-handler', 'app.mjs'));
  });
});
