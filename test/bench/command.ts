/** The command line of the benchmarks, in this process or in a new one. */
import { spawnSync } from 'node:child_process';
import { COMMON_FLAGS } from '../../bench/benchmark.ts';
import { parseFlags } from '../../bench/options.ts';
import { programAt } from '../../bench/paths.ts';
import { PEER_FLAGS, type PeerBenchOptions } from '../../bench/peers/options.ts';

export function bench(args: readonly string[], cwd?: string): { code: number | null; stdout: string; stderr: string } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [programAt('main.js'), ...args], {
    cwd,
    encoding: 'utf8',
  });
  return { code: status, stdout, stderr };
}

export function parsePeerOptions(args: readonly string[]): PeerBenchOptions {
  return parseFlags({ ...PEER_FLAGS, ...COMMON_FLAGS }, args);
}
