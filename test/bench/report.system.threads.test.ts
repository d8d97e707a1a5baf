import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { resultsText } from '../../bench/engine/output.ts';
import { peerResultsText } from '../../bench/peers/output.ts';
import { AGAINST } from '../../bench/peers/peer.ts';
import { reportPage } from '../../bench/report/page.ts';
import { PEER_RESULTS_VERSION, type PeerResults, type PeerWorkloadResult } from '../../bench/peers/results.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { figure, resultsOf } from './fixture.ts';
import { bench } from './command.ts';

function workload(name: string, rate: number[], p99: number[]): PeerWorkloadResult {
  return {
    name,
    what: 'records',
    figures: [
      { name: 'rate', unit: 'records/s', better: 'higher' },
      { name: 'p99', unit: 'ms', better: 'lower' },
    ],
    rows: [
      { peer: 'millrace', samples: { rate, p99 } },
      { peer: AGAINST, samples: { rate: [777], p99: [0.777] } },
      { peer: 'unsynced', samples: { rate: [999] }, failure: 'it <crashed>' },
      { peer: 'fast', samples: { rate: [10, 10, 10], p99: [8] } },
      { peer: 'steady', samples: { rate: [2], p99: [4] } },
    ],
  };
}

const peers: PeerResults = {
  ...resultsOf([]),
  version: PEER_RESULTS_VERSION,
  kind: 'peers',
  command: 'npm run bench -- peers',
  seconds: 1.5,
  minutes: 20,
  absent: [{ name: 'remote', reason: 'remote-server is not installed' }],
  peers: [
    { name: 'millrace', versions: 'millrace (new commit)', guarantee: '', durable: true },
    { name: AGAINST, versions: 'millrace (old commit)', guarantee: '', durable: true },
    ...['unsynced', 'fast', 'steady'].map((name) => ({
      name,
      versions: '',
      guarantee: '',
      durable: name !== 'unsynced',
    })),
  ],
  workloads: [
    workload('ingest-1k-4096', [11, 20, 90], [12]),
    workload('untargeted', [5, 5, 5], [1]),
    workload('empty', [], []),
  ],
};

suite('the report', () => {
  const page = reportPage(peers);
  const [headline = '', writes = ''] = page.split('<h2>').map((html) => html.replaceAll(/(<[^>]+>|\s)+/g, ' '));

  test('needs nothing from anywhere else', () => {
    assert.doesNotMatch(page, /(src|href)=|@import|url\(/);
  });

  test('leads with the worst and the best of each figure, whether or not it has a target', () => {
    assert.match(headline, /Write rate 0.50x \(0.50-0.50\) loss untargeted 2.0x \(1.1-9.0\) win ingest-1k-4096 1 of 2/);
    assert.match(
      headline,
      /Write p99 3.0x \(one round\) undecided ingest-1k-4096 0.25x \(one round\) undecided untargeted undecided/,
    );
  });

  test('lists the worst rate first, and compares each figure with its best durable peer', () => {
    assert.match(
      writes,
      /untargeted .* 0.50x \S+ loss fast 10\/s steady 2.0\/s .* 0.25x .* steady 4.0 ms fast 8.0 ms ingest-1k-4096/,
    );
  });

  test('calls only a narrow range around 1 a tie, and has two digits', () => {
    for (const [rates, cell] of [
      [[9, 10.34, 11], '10/s1.0x (0.90-1.1) tie'],
      [[5.4, 6.6, 11], '6.6/s0.66x (0.54-1.1) undecided'],
      [[10.4, 12.34, 13], '12/s1.2x (1.0-1.3) undecided'],
      [[10.6, 10.7, 10.8], '11/s1.1x (1.1-1.1) win'],
      [[5.4, 6.6, 9.4], '6.6/s0.66x (0.54-0.94) loss'],
    ] as const) {
      const text = reportPage({ ...peers, workloads: [workload('close', [...rates], [])] }).replaceAll(/<[^>]+>/g, '');
      assert.ok(text.includes(cell), cell);
    }
  });

  test('warns, as the text does, if a tenth of the samples found the machine busy', () => {
    const quiet = new Array<number>(9).fill(0.2);
    for (const [busy, isBusy] of [
      [[...quiet, 0.5], true],
      [[...quiet, 0.2, 0.5], false],
      [[], false],
    ] as const) {
      const rows = [{ peer: 'millrace', samples: {}, busy }];
      const results = { ...peers, workloads: [{ ...workload('shared', [], []), rows }] };
      for (const output of [peerResultsText(results), reportPage(results)])
        assert.equal(output.includes('BUSY MACHINE'), isBusy);
    }
  });

  test("shows the last run from the user's directory, and the published one otherwise or on request", (t) => {
    const directory = temporaryDirectory();
    t.after(() => directory.remove());
    const report = (...args: string[]): string => {
      return readFileSync(bench(['report', ...args], directory.path).stdout.trim(), 'utf8');
    };
    assert.match(report(), /This is the published run/);
    writeFileSync(join(directory.path, '.data', 'millrace-peers.json'), JSON.stringify(peers));
    assert.match(report(), /This is your run.*new commit/s);
    assert.match(report('--published'), /This is the published run/);
  });

  test("shows the same figures of the user's records as the text, beside those of the peers", () => {
    const own = { ...peers, records: 'The records are yours.' };
    assert.match(peerResultsText(own), /untargeted: Write rate +5.0\/s +10\/s, fast +0.50x \S+ +loss/);
    for (const output of [peerResultsText(own), reportPage(own)]) assert.match(output, /Higher is better for rates/);
    assert.doesNotMatch(reportPage(own), /Worst/);
  });

  test("ends the text about the user's records with the wins, the losses and the disk", () => {
    const sizes = (bytes: number) =>
      Object.fromEntries(
        Object.entries({ text: 8, 'gzip file': 1.5, 'bytes at rest': bytes, reserved: 4 }).map(([name, mebibytes]) => [
          name,
          [mebibytes * 2 ** 20],
        ]),
      );
    const rows = [
      { peer: 'millrace', samples: sizes(1.2) },
      { peer: 'fast', samples: sizes(9) },
    ];
    const workloads = [...peers.workloads, { name: 'at-rest', what: '', figures: [], rows }];
    const text = peerResultsText({ ...peers, workloads, records: 'The records are yours.' });
    assert.deepEqual(text.split('\n').slice(-5), [
      'For these records, millrace is ahead of every peer in write rate (ingest-1k-4096).',
      'millrace is behind the best peer in write rate (untargeted).',
      'Of the 4 figures, 2 are tied or undecided.',
      'At rest, 8.0 MiB of these lines take 1.2 MiB in millrace, 9.0 MiB in fast and 1.5 MiB in a gzip file.',
      'millrace also set 4.0 MiB aside, for a full disk and for its WAL, which stops growing at 128 MiB.',
    ]);
  });

  test('shows one commit', () => {
    assert.match(headline, /new commit/);
    assert.doesNotMatch(page, /old commit|777/);
  });

  test('says what failed or is missing, as text', () => {
    assert.match(headline, /it &lt;crashed&gt;/);
    assert.match(headline, /remote-server is not installed/);
    assert.match(reportPage({ ...peers, workloads: [] }), /No workload has figures/);
  });

  test('marks a noisy run and gives the command, as the text does', () => {
    for (const noisy of [[], ['burst']]) {
      const steal = { highest: 0.27, repeats: 2, noisy };
      const bench = resultsOf([figure()], { steal });
      for (const output of [
        resultsText(bench),
        peerResultsText({ ...peers, steal }),
        reportPage({ ...peers, steal }),
      ]) {
        assert.equal(output.includes('NOISY RUN: steal time stayed above 5% in burst'), noisy.length > 0);
        assert.match(output, /at most 27\.0%/);
        assert.match(output, /npm run bench --/);
      }
    }
  });

  test('holds no number that is not one', () => {
    assert.doesNotMatch(page, /NaN|Infinity|undefined/);
  });
});
