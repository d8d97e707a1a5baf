import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { quick, SCENARIOS } from '../../bench/load/scenarios.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { bench } from './command.ts';

suite('the load tests', () => {
  test('have names of their own and a quick form', () => {
    const names = SCENARIOS.map(({ name }) => name);
    assert.equal(new Set(names).size, names.length);
    for (const scenario of SCENARIOS) assert.equal(quick(scenario).rate, scenario.rate / 10);
  });

  test('a name that is none is a usage error that says so', () => {
    const { code, stderr } = bench(['load', '--only', 'nothing']);
    assert.equal(code, 2);
    assert.match(stderr, /^npm run bench -- load: nothing has nothing in its name: steady, /);
  });

  test('a quick one leaves its page, its figures and a page that leads there', (t) => {
    const directory = temporaryDirectory();
    const { path } = directory;
    t.after(() => {
      directory.remove();
    });
    const out = join(path, 'out');
    const { code, stdout, stderr } = bench(['load', '--quick', '--only', 'steady', '--dir', path, '--out', out]);
    if (/is memory/.test(stderr)) {
      t.skip('the directory for temporary files is kept in memory');
      return;
    }
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^test +records\/s[^]*\nsteady +\d/m);
    assert.ok(existsSync(join(out, 'steady.html')) && existsSync(join(out, 'steady.json')));
    assert.match(readFileSync(join(out, 'index.html'), 'utf8'), /href="steady\.html"/);
  });
});
