/** A store whose objects lie beside its directory, and copies of either. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, rmSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { OpenOptions, Store } from '../../../src/index.ts';
import { filesBelow } from '../../golden/fixtures.ts';
import { SINGLE_THREAD } from '../../support/single-thread.ts';
import { coded, numbered, StoreFolder, texts } from '../../support/test-store.ts';

export type Options = Partial<OpenOptions>;

export const NOT_OWNER = coded('ERR_MILLRACE_NOT_OWNER', 'takeOver');

export class Site extends StoreFolder {
  readonly objects: string = this.beside('tier');

  constructor(t: TestContext, environment = SINGLE_THREAD) {
    super(t, environment);
  }

  beside(name: string): string {
    return join(this.parent, name);
  }

  override open(options: Options = {}): Promise<Store> {
    return super.open({ objects: this.objects, compaction: { deleteGrace: 0 }, ...options });
  }

  /** Without the option `objects`. */
  openPlain(options: Options = {}): Promise<Store> {
    return super.open(options);
  }

  /** As `cp -a`. */
  copy(from: string = this.dir, name: string = 'copy'): string {
    cpSync(from, this.beside(name), { recursive: true, preserveTimestamps: true });
    return this.beside(name);
  }

  /** Leaves the store as version 0.1.0 does. */
  unclaim(): void {
    for (const path of [this.path('OWNER'), join(this.objects, 'owners')]) rmSync(path, { recursive: true });
  }

  /** Without the notes of stores that are not the owner. */
  files(): string[] {
    return filesBelow(this.objects).filter((key) => !key.includes('/written-'));
  }

  segments(): string[] {
    return this.files().filter((key) => key.startsWith('segments/'));
  }

  /** Makes everything at the location old enough to pass for an orphan. */
  age(): void {
    for (const key of this.segments()) utimesSync(join(this.objects, key), 1, 1);
  }

  claims(): string[] {
    return filesBelow(this.objects).filter((key) => /^owners\/.*\/\d/.test(key));
  }
}

/** Appends two segments, and closes. */
export async function fill(opening: Promise<Store>): Promise<void> {
  const store = await opening;
  const stream = await store.stream('s');
  for (let round = 0; round < 2; round += 1) {
    await stream.appendMany(numbered(5, 'record ', (await stream.info()).nextOffset));
    await store.flush();
  }
  await store.close();
}

export async function assertWhole(opening: Promise<Store>, records: number = 10): Promise<void> {
  const store = await opening;
  assert.deepEqual(await texts((await store.stream('s')).read()), numbered(records));
  assert.deepEqual((await store.verify()).problems, []);
  await store.close();
}

/** Whether the store opens as the owner. Closes it without compacting. */
export async function owns(opening: Promise<Store>): Promise<boolean> {
  const store = await opening;
  store.on('deletionFailed', () => undefined).pauseCompaction();
  const isOwner = store.stats().ownership?.isOwner;
  await store.close();
  return isOwner ?? assert.fail('a writer knows whether it owns its objects');
}

/** The store opens, and says by event and metric that it is not the owner. */
export async function assertNotOwner(opening: Promise<Store>, reason: string = 'takeOver'): Promise<void> {
  const store = await opening;
  assert.match(store.metrics(), /^millrace_owner 0$/m);
  const [error] = (await once(store, 'deletionFailed')) as unknown[];
  assert.ok(coded('ERR_MILLRACE_NOT_OWNER', reason)(error));
  assert.equal(await owns(opening), false);
}

/** Appends, and then deletes in every way that a store can. Closes it. */
export async function deleteAll(opening: Promise<Store>): Promise<void> {
  const store = await opening;
  store.on('deletionFailed', () => undefined);
  const stream = await store.stream('s');
  await stream.append('trial');
  await store.flush();
  await store.compact({ force: true });
  await stream.trim((await stream.info()).nextOffset);
  await store.deleteStream('s');
  await store.compact({ force: true });
  await store.removeOrphans();
  await store.close();
}

export async function filled(t: TestContext): Promise<Site> {
  const site = new Site(t);
  await fill(site.open());
  return site;
}
