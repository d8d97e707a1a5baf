/** `npm run soak`: hours of mixed load on one store, with kills, full disks and compaction. */
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { commandLine, numberOf } from '../support/command-line.ts';
import { isPassed, soakPage, soakText } from './page.ts';
import type { Life } from './result.ts';
import { makeRoom } from './room.ts';
import { runSoak } from './soak.ts';
import { judge } from './verdict.ts';

const USAGE = `usage: npm run soak -- [options]

Runs a long mixed load on one store, with kills, full disks and compaction. Exits with 1 if data was lost, or if memory,
file descriptors, files or latency grew.

  --minutes <number>  duration; default 10
  --seed <number>     reproduces the random choices, but not the timing; printed at the start
  --json <file>       write the results as JSON
  --html <file>       write the report with plots; default .data/soak.html
  --dir <path>        where to create the store; default the system's temporary directory
  --keep              keep the store after the run; it is always kept if data was lost`;

const values = commandLine(USAGE, {
  minutes: { type: 'string', default: '10' },
  seed: { type: 'string' },
  json: { type: 'string' },
  html: { type: 'string', default: '.data/soak.html' },
  dir: { type: 'string', default: tmpdir() },
  keep: { type: 'boolean', default: false },
});
const minutes = numberOf('minutes', values.minutes);
if (!(minutes > 0)) throw new Error(`--minutes must be a positive number, got ${values.minutes}`);
const seed = numberOf('seed', values.seed) ?? Date.now() % 2 ** 32;
const scratch: string = mkdtempSync(join(resolve(values.dir), 'millrace-soak-'));
const room = makeRoom(scratch);
console.log(`seed ${seed}; ${room.how === undefined ? 'disk-full faults disabled' : `disk full: ${room.how}`}`);
if (room.reason !== undefined) console.log(`reason: ${room.reason}`);

const interrupted = new AbortController();
process.once('SIGINT', () => {
  interrupted.abort();
});

function told({ ending, endedAt, records, errors, openedFull }: Life): string {
  const met = [...errors, ...(openedFull === undefined ? [] : [`on open: ${openedFull}`])];
  return `${endedAt.toFixed(0).padStart(6)} s  ${ending.padEnd(5)}  ${records} records  ${met.join(', ')}`.trimEnd();
}

const result = await runSoak({
  seed,
  minutes,
  room,
  scratch,
  interrupted: interrupted.signal,
  progress: (life) => {
    console.log(told(life));
  },
});
const findings = judge(result);
console.log(soakText(result, findings));
const html = resolve(values.html);
mkdirSync(dirname(html), { recursive: true });
writeFileSync(html, soakPage(result, findings));
console.log(html);
if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify({ ...result, findings })}\n`);

const isKept = values.keep || result.failure !== undefined;
const kept = join(scratch, 'kept');
const store = join(room.path, 'store');
if (isKept && existsSync(store)) cpSync(store, kept, { recursive: true });
room.close();
if (isKept) console.log(`the store is in ${kept}`);
else rmSync(scratch, { recursive: true, force: true });
process.exitCode = isPassed(result, findings) ? 0 : 1;
