/** The client of the HTTP workloads. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { SOURCES } from '../../paths.ts';
import type { ServerProgram } from '../servers/program.ts';

export const WRK: ServerProgram = { name: 'wrk', packageName: 'wrk' };

interface WrkSummary {
  readonly requests: number;
  readonly seconds: number;
  readonly p99: number;
  readonly errors: number;
}

/** Starts wrk, which sends nothing until the returned function is called. That rejects if any request fails. */
export function startWrk(port: number, connections: number, seconds: number): () => Promise<WrkSummary> {
  const script = join(SOURCES, 'peers', 'http', 'wrk.lua');
  const args = ['-t1', `-c${connections}`, `-d${Math.ceil(seconds)}s`, '--timeout', '10s', '-s', script];
  const wrk = spawn(WRK.name, [...args, `http://127.0.0.1:${port}`], { stdio: ['pipe', 'pipe', 'inherit'] });
  const output = text(wrk.stdout);
  return async () => {
    wrk.stdin.end('\n');
    const summary = JSON.parse(/^\{.*/m.exec(await output)?.[0] ?? 'null') as WrkSummary | null;
    if (summary?.errors === 0 && summary.requests > 0) return summary;
    throw new Error(`wrk had errors or got no answer:\n${await output}`);
  };
}
