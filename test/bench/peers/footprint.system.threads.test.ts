import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import type { Step } from '../../../bench/peers/footprint/job.ts';
import { footprintText } from '../../../bench/peers/footprint/output.ts';
import { FOOTPRINT_FLAGS, phasesOf, STREAMS_DEFAULT } from '../../../bench/peers/footprint/plan.ts';
import { runPhases, type Series } from '../../../bench/peers/footprint/rounds.ts';
import { WRK } from '../../../bench/peers/http/wrk.ts';
import { absenceOf } from '../../../bench/peers/servers/program.ts';
import { MIB } from '../../../src/limits/limits.ts';
import { ONLY_IF_LONG } from '../../support/length.ts';
import { CHECKOUT } from '../../../bench/paths.ts';
import { COMMON_FLAGS } from '../../../bench/benchmark.ts';
import { parseFlags } from '../../../bench/options.ts';

const dir = mkdtempSync(join(tmpdir(), 'millrace-bench-footprint-'));
after(() => {
  rmSync(dir, { recursive: true });
});

const quiet = (): void => undefined;

function parsePlan(args: readonly string[]) {
  const options = parseFlags({ ...FOOTPRINT_FLAGS, ...COMMON_FLAGS }, args);
  return { phases: phasesOf(options), streams: options.streams };
}

function series(workload: string, step: Step, engine: string, count: number, ...samples: Series['samples']): Series {
  return { workload, step, engine, count, samples };
}

suite('a footprint run', () => {
  test('fills every row for millrace, without the peers', { skip: ONLY_IF_LONG }, async () => {
    const { phases, streams } = parsePlan(['--quick', '--streams', '50', '--peers', 'millrace']);
    const atRest = phases.filter(({ workload }) => !workload.startsWith('memory'));
    const all = await runPhases(atRest, dir, quiet);
    assert.deepEqual(
      all.flatMap(({ failure }) => failure ?? []),
      [],
    );
    const rows = footprintText(all, streams).split('\n');
    assert.equal(rows.filter((row) => /^\| [^|]+ \| -?\d/.test(row)).length, 31);
  });

  const skip = ONLY_IF_LONG || (process.platform === 'linux' ? absenceOf(WRK) : 'peak RSS is read from /proc');
  test('fills every memory row for millrace', { skip }, async () => {
    const { phases, streams } = parsePlan(['--quick', '--only', 'memory', '--peers', 'millrace']);
    const all = await runPhases(phases, dir, quiet);
    assert.deepEqual(
      all.flatMap(({ failure }) => failure ?? []),
      [],
    );
    const text = footprintText(all, streams);
    assert.equal(text.match(/^\| [^|]+ \| -?\d/gm)?.length, 24);
    assert.doesNotMatch(text, /\b(met|missed)\b/);
  });

  test('sizes the memory workloads, and gives two of them a budget', () => {
    const { phases } = parsePlan(['--only', 'memory', '--seconds', '600', '--input', '300MB']);
    const budgeted = phases.filter(({ conditions }) => conditions?.budget === '128MiB');
    assert.deepEqual(
      budgeted.map(({ workload }) => workload),
      ['memory-budget', 'memory-kafka'],
    );
    assert.deepEqual([phases[0]!.runs[0]!.count, phases.at(-1)!.runs[0]!.count], [600, 300e6]);
  });

  test('reports why a process failed, and does not run it again', async () => {
    const [created, reopened] = parsePlan(['--quick', '--only', 'scale', '--peers', 'millrace']).phases;
    const all = await runPhases([reopened!, created!], join(dir, 'empty'), quiet);
    assert.match(all[0]!.failure ?? '', /the record of the last stream is missing/);
    assert.deepEqual(all[1]!.samples, []);
    assert.match(footprintText(all, STREAMS_DEFAULT), /peak RSS \| failed \| ≤1\.5 GB: missed/);
  });

  test('loads no module ahead of the engine', () => {
    const imports = (file: string): string[] =>
      readFileSync(join(CHECKOUT, 'dist/bench/peers/footprint', file), 'utf8').match(
        /(?<=^import .*["'])\S+(?=["'])/gm,
      ) ?? [];
    assert.deepEqual([imports('child.js'), imports('engines.js')], [['./engines.js'], []]);
  });
});

suite('footprint verdicts', () => {
  test('judge medians, RSS above bare Node, and the time with the import', () => {
    const sample = { disk: 8 * MIB, rss: 89 * MIB, loadedTime: 10 };
    const all = [
      series('new-store', 'bare', 'millrace', 0, { rss: 40 * MIB }),
      series('new-store', 'open', 'millrace', 1, ...[10, 150, 900].map((time) => ({ ...sample, time }))),
      series('new-store', 'open', 'reference', 1, { time: 600, loadedTime: 500 }),
    ];
    const text = footprintText(all, STREAMS_DEFAULT);
    assert.match(text, /disk \| 8\.00 MiB .* ≤8 MiB: met/);
    assert.match(text, /bare Node \| 49\.0 MiB .* ≤48 MiB: missed/);
    assert.match(text, /append \| 150 ms \| 600 ms \| ≤0\.20x: 0\.25x \(one round\), missed/);
    assert.match(footprintText(all.slice(0, 2), STREAMS_DEFAULT), /append \| 150 ms .* not judged/);
  });

  test('judge peak RSS above its baseline, and that of serve as it is', () => {
    const peak = (workload: string, step: Step, engine: string, count: number, mebibytes: number): Series =>
      series(`memory-${workload}`, step, engine, count, { peak: mebibytes * MIB });
    const all = [
      peak('trickle', 'trickle', 'no store', 600, 50),
      peak('trickle', 'trickle', 'millrace', 600, 110),
      peak('closed-stores', 'two-stores', 'no store', 2, 50),
      peak('closed-stores', 'two-stores', 'millrace', 2, 150),
      peak('closed-stores', 'closed-stores', 'no store', 20, 50),
      peak('closed-stores', 'closed-stores', 'millrace', 20, 162),
      peak('reader', 'idle-writer', 'millrace', 150, 60),
      peak('reader', 'busy-writer', 'millrace', 150, 85),
      peak('kafka', 'kafka', 'millrace', 2e9, 257),
    ];
    const text = footprintText(all, STREAMS_DEFAULT);
    assert.match(text, /600 s \| 60\.0 MiB \| ≤60 MiB: met/);
    assert.match(text, /20 compared with two \| 1\.12x \(one round\) \| ≤1\.10x: missed/);
    assert.match(text, /idle one \| 25\.0 MiB \| ≤30 MiB: met/);
    assert.match(text, /topic: peak RSS \| 257 MiB \| ≤256 MiB: missed/);
  });

  test('judge many streams under a budget by the reference without one', () => {
    const devices = (engine: string, mebibytes: number, cpu: number): Series =>
      series('memory-devices', 'devices', engine, 20_000, { peak: mebibytes * MIB, cpu });
    const all = [
      devices('millrace', 500, 12),
      devices('millrace, budget', 320, 14),
      devices('reference', 400, 10),
      devices('reference, budget', 380, 20),
    ];
    const text = footprintText(all, STREAMS_DEFAULT);
    assert.match(text, /128 MiB \| 320 MiB \| 380 MiB \| ≤256 MiB: missed/);
    assert.match(text, /without one \| 0\.80x \(one round\) \| 0\.95x \(one round\) \| ≤0\.85x: met/);
    assert.match(text, /without one \| 1\.40x \(one round\) \| 2\.00x \(one round\) \| ≤1\.30x: missed/);
  });

  test('need the full count of streams, and show where the reference had fewer', () => {
    const all = [
      series('idle', 'create', 'millrace', 100_000, { time: 1_000, live: 102_400_000 }),
      series('idle', 'reopen', 'millrace', 100_000, { time: 450 }),
      series('idle', 'reopen', 'reference', 100_000, { time: 1_800 }),
      series('scale', 'create', 'millrace', 1_000_000, { time: 12_000, peak: 1.51e9 }),
      series('scale', 'create', 'reference', 300_000, { peak: 2e9 }),
    ];
    const text = footprintText(all, STREAMS_DEFAULT);
    assert.match(text, /idle stream \| 1,024 B .* ≤1 KiB: met/);
    assert.match(text, /reopening \| 450 ms \| 1\.80 s \| ≤0\.25x: 0\.25x \(one round\), met/);
    assert.match(text, /peak RSS \| 1\.51 GB \| 2\.00 GB at 300,000 \| ≤1\.5 GB: missed/);
    assert.match(text, /creating \| 1\.20x/);
    assert.doesNotMatch(footprintText(all, 1_000), /\b(met|missed)\b/);
  });
});
