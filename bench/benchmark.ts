/** What every benchmark has: the common options, a directory, the machine's description, and a file of results. */
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { type Machine, machineFacts, machineText, requireDisk } from '../src/products/command/machine.ts';
import { type Flags, type FlagsOf, type OptionsOf, text, toggle } from './options.ts';
import { isMet, print, printToStderr, type Row, rowsText, writeJson } from './output.ts';
import { workingDirectory } from './paths.ts';
import { millraceVersion } from './provenance.ts';
import { makeScratch } from './scratch.ts';
import { processorTicks, stealBetween } from './steal.ts';

/** What `main.ts` runs. */
export interface Command {
  /** Its help, above the options. */
  readonly about: string;
  readonly flags: Flags;
  /** `line` repeats this run in a shell. */
  run(options: OptionsOf<Flags>, line: string): void | Promise<void>;
}

export interface Run {
  /** A new directory, which goes when the process does. */
  readonly dir: string;
  readonly facts: Readonly<{ startedAt: string; command: string; quick: boolean; machine: Machine }>;
  /** Prints rows as a table, and adds them to the results. */
  readonly report: (rows: readonly Row[]) => void;
  /** Exits with 1 in the end if one of the rows misses its target, unless the run is quick. */
  readonly enforce: (rows: readonly Row[]) => void;
}

const QUICK_NOTE = 'This was a quick run: it is only a smoke test, and its figures are meaningless.';
const PLACES = {
  disk: 'working directory, on a real disk (default .data in the checkout)',
  temporary: "working directory, on a real disk and open to other users (default the system's temporary directory)",
  anywhere: 'working directory (default .data in the checkout); one in memory removes the disk as a bottleneck',
};

export interface CommonOptions {
  readonly quick: boolean;
  readonly json: string | undefined;
}

export const COMMON_FLAGS: FlagsOf<CommonOptions> = {
  quick: toggle('smoke test with tiny sizes; its figures are meaningless'),
  json: text('file', 'write the results as JSON; - prints them, and sends the text to standard error'),
};

interface Benchmark<Own extends Flags> {
  readonly about: string;
  readonly flags: Own;
  /** Where it works. Default `disk`. With `nowhere`, it gets neither `--dir` nor a new directory. */
  readonly place?: keyof typeof PLACES | 'nowhere';
  /** Why it cannot run on this machine, if so. It is then skipped. */
  readonly obstacle?: string | undefined;
  /** What it returns is added to the results. */
  run(options: OptionsOf<Own> & CommonOptions, run: Run): object | void | Promise<object | void>;
}

export function benchmark<Own extends Flags>(own: Benchmark<Own>): Command {
  const { about, obstacle, place = 'disk' } = own;
  return {
    about,
    flags: { ...own.flags, ...(place !== 'nowhere' && { dir: text('path', PLACES[place]) }), ...COMMON_FLAGS },
    run: async (given, command) => {
      if (obstacle !== undefined) {
        print(`skipped: ${obstacle}`);
        return;
      }
      const options = given as OptionsOf<Own> & CommonOptions & { dir?: string };
      const { quick, json, dir: asked } = options;
      const parent = resolve(asked ?? (place === 'temporary' ? tmpdir() : workingDirectory()));
      const dir = place === 'nowhere' ? '.' : makeScratch(parent);
      if (place === 'disk' || place === 'temporary') requireDisk(dir);
      if (json === '-') printToStderr();
      const facts = { startedAt: new Date().toISOString(), command, quick, machine: machineFacts(dir) };
      print(`${machineText(facts.machine)}engine       ${millraceVersion()}\n`);

      const ticks = processorTicks();
      const rows: Row[] = [];
      const report = (more: readonly Row[]): void => {
        rows.push(...more);
        print(rowsText(more));
      };
      const enforce = (judged: readonly Row[]): void => {
        if (!quick && !judged.every(isMet)) process.exitCode = 1;
      };
      const results = await own.run(options, { dir, facts, report, enforce });

      const steal = stealBetween(ticks, processorTicks());
      const minutes = (Date.now() - Date.parse(facts.startedAt)) / 60_000;
      const stolen = steal === undefined ? '' : `, with ${(100 * steal).toFixed(1)}% steal time`;
      print(`${minutes.toFixed(1)} minutes in total${stolen}.${quick ? `\n${QUICK_NOTE}` : ''}`);
      if (json !== undefined)
        writeJson(json, { ...facts, steal, minutes, ...(rows.length > 0 && { rows }), ...results });
    },
  };
}
