/** The commands that read WAL files, on the golden store that was killed with compressed blocks. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, suite, test, type TestContext } from 'node:test';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { FoundBlock } from '../../src/wal/scan.ts';
import { copyGolden } from '../golden/fixtures.ts';
import { ageWalBlock } from '../golden/wal-blocks.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { CliHost } from './cli-process.ts';
import { flipByte } from './corruption.ts';

/** Of the golden store: the first slot generation that is not flushed, and the records of all those. */
const SLOT_GENERATION = 3;
const UNFLUSHED = 28;

type Block = FoundBlock & { readonly records: number; readonly frames: readonly { readonly streamId: number }[] };

const host = new CliHost();
after(() => {
  host.end();
});

function killedStore(t: TestContext): { store: string; slot: string } {
  const directory = temporaryDirectory();
  t.after(() => directory.remove());
  const store = join(directory.path, 'store');
  copyGolden('killed', store, 3);
  return { store, slot: join(store, 'wal', 'lane-000-slot-000.wal') };
}

async function blocksOf(slot: string): Promise<Block[]> {
  const { blocks } = JSON.parse(await host.succeed(['dump', slot, '--frames', '--json'])) as { blocks: Block[] };
  return blocks.filter(({ slotSequence }) => slotSequence === SLOT_GENERATION);
}

suite('a WAL with compressed blocks', () => {
  test('dump shows their records, frames and stored sizes', async (t) => {
    const { slot } = killedStore(t);
    const blocks = await blocksOf(slot);
    assert.deepEqual(
      blocks.map(({ version, records }) => `${version}: ${records}`),
      ['2: 6', '2: 2', '2: 4', '1: 1', '2: 4', '2: 2', '2: 2'],
    );
    const { frames } = blocks[1]!;
    assert.deepEqual(new Set(frames.map(({ streamId }) => streamId)), new Set([1, 2]));
    assert.match(await host.succeed(['dump', slot]), / 18,152 .* 4,808$/m);
  });

  test('verify counts the records that recover then finds', async (t) => {
    const { store } = killedStore(t);
    const report = JSON.parse(await host.succeed(['verify', store, '--json'])) as Record<string, unknown>;
    assert.deepEqual([report['problems'], report['unflushedRecords']], [[], UNFLUSHED]);
    assert.match(await host.succeed(['recover', store]), new RegExp(`^${UNFLUSHED} records recovered`));
    assert.match(await host.succeed(['verify', store]), /^intact: /);
  });

  test('one of a newer version is named as such, and is no problem once it is flushed', async (t) => {
    await loadChecksum();
    const [unflushed, flushed] = [killedStore(t), killedStore(t)];
    await host.succeed(['recover', flushed.store]);
    for (const { slot } of [unflushed, flushed]) {
      const bytes = readFileSync(slot);
      ageWalBlock(bytes);
      writeFileSync(slot, bytes);
      assert.match((await host.run(['dump', slot])).stdout, /block at 4096: version 5 is newer/);
    }
    assert.match((await host.run(['verify', unflushed.store])).stdout, /slot-000.wal: written by a newer millrace/);
    assert.match(await host.succeed(['verify', flushed.store]), /^intact: /);
  });

  test('a corrupt one inside a write is reported, and a salvage loses only its records', async (t) => {
    const { store, slot } = killedStore(t);
    const [, block] = await blocksOf(slot);
    flipByte(slot, block!.stored!.position + 100);
    const { code, stdout } = await host.run(['verify', store]);
    assert.equal(code, 1);
    assert.match(
      stdout,
      new RegExp(`slot-000.wal: block ${block?.blockSequence} at \\d+ was acknowledged and is corrupt`),
    );
    const salvaged = JSON.parse(await host.succeed(['recover', store, '--salvage', '--json'])) as { records: number };
    assert.equal(salvaged.records, UNFLUSHED - block!.records);
  });
});
