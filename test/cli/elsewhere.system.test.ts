/** Stores in a directory whose objects are in another place. */
import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { CliHost } from './cli-process.ts';
import { storeWith, withStore } from './store-fixture.ts';

const host = new CliHost();
after(() => {
  host.end();
});

test('objects move to another place when they are copied, and not before', async () => {
  const fixture = await storeWith({ values: ['one', 'two'] });
  try {
    const { store } = fixture;
    const own = join(store, 'objects');
    const place = join(fixture.path, 'place');
    const open = withStore({ dir: store, objects: place }, async () => undefined);
    await assert.rejects(open, {
      code: 'ERR_MILLRACE_OBJECT_NOT_FOUND',
      message: /objects but not in the location of option objects: copy the files/,
    });
    assert.equal(await host.succeed(['read', store, 'values']), 'one\ntwo\n');

    cpSync(own, place, { recursive: true });
    await host.succeed(['take-over', store, '--objects', place]);
    await host.succeed(['ingest', store, 'values', '--objects', place], 'three\n');
    rmSync(own, { recursive: true });
    assert.equal(await host.succeed(['read', store, 'values', '--objects', place]), 'one\ntwo\nthree\n');
    assert.match(await host.succeed(['verify', store, '--objects', place]), /^intact: 3 records/);

    const lost = await host.run(['read', store, 'values']);
    assert.equal(lost.code, 1);
    assert.match(lost.stderr, /ERR_MILLRACE_OBJECT_NOT_FOUND: .*set --objects to the location/);
    assert.match((await host.run(['verify', store])).stderr, /oldest segments are missing: .* set --objects/);
    assert.equal((await host.run(['verify', store, '--json'])).stderr, '');
  } finally {
    fixture.remove();
  }
});

test('every command that reads or writes records takes the place of the objects', async () => {
  const fixture = await storeWith({});
  try {
    const { store } = fixture;
    const place = join(fixture.path, 'place');
    const elsewhere = ['--objects', place];
    await host.succeed(['ingest', store, 'values', ...elsewhere], 'one\ntwo\nthree\n');
    for (const command of [
      ['ingest', store, 'values'],
      ['trim', store, 'values', '1'],
      ['configure', store, 'values', '--max-bytes', '1kB'],
      ['offsets', store, 'values', '--set', 'billing=1'],
      ['recover', store],
    ]) {
      const refused = await host.run(command, command[0] === 'ingest' ? 'four\n' : undefined);
      assert.equal(refused.code, 1);
      assert.match(refused.stderr, /ERR_MILLRACE_OBJECT_NOT_FOUND: .*--objects/, command.join(' '));
      await host.succeed([...command, ...elsewhere], command[0] === 'ingest' ? 'four\n' : undefined);
    }
    const target = join(fixture.path, 'target');
    assert.match(await host.succeed(['backup', store, target, ...elsewhere]), /^backup 1: 3 records of 1 stream/);
    const copy = join(fixture.path, 'copy');
    const there = join(fixture.path, 'there');
    await host.succeed(['restore', target, copy, '--objects', there]);
    assert.equal(await host.succeed(['read', copy, 'values', '--from', '1', '--objects', there]), 'two\nthree\nfour\n');
  } finally {
    fixture.remove();
  }
});

test('info and ls count consumers and compacted records whose objects are in another place', async () => {
  const fixture = await storeWith({});
  try {
    const { store } = fixture;
    const objects = join(fixture.path, 'place');
    await withStore({ dir: store, objects }, async (opened) => {
      const stream = await opened.stream('s', { cleanup: 'compact' });
      await stream.appendMany(['a', 'b', 'c', 'b', 'd'].map((key) => ({ key, value: key })));
      await stream.storeOffset('billing', 3, { durable: true });
      await opened.flush();
      await opened.compact({ force: true });
      await stream.trim(2);
    });
    const elsewhere = ['--objects', objects, '--json'];
    assert.match(await host.succeed(['info', store, 's', ...elsewhere]), /"records":3,.*"consumers":1,/);
    assert.match(await host.succeed(['ls', store, ...elsewhere]), /"records":3,/);
    assert.match((await host.run(['info', store, 's'])).stderr, /OBJECT_NOT_FOUND: .*--objects/);
  } finally {
    fixture.remove();
  }
});
