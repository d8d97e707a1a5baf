/** Node reports a timeout for a whole process, which runs many files. This says what that process was waiting for. */
import { spawnSync } from 'node:child_process';
import { relative } from 'node:path';
import { ROOT } from './paths.mjs';

const FRAMES_MAX = 10;

export class HungTests {
  /** Tests that have begun and not ended. The events of one process are not mixed with those of others. */
  #open = new Set();
  #lines = [];

  note({ type, data }) {
    if (data.name === undefined || data.file === undefined) return;
    const file = relative(ROOT, data.file);
    // A process is named by its file.
    if (data.name !== data.file) {
      const test = `  "${data.name}" (${file}:${data.line}:${data.column})`;
      if (type === 'test:dequeue') this.#open.add(test);
      if (type === 'test:pass' || type === 'test:fail') this.#open.delete(test);
    } else if (type === 'test:fail') {
      const tests = this.#open.size === 0 ? ['  the last test that it reported'] : this.#open;
      // A test that blocks its thread keeps the latest events from being sent.
      if (data.details.error.failureType === 'testTimeoutFailure')
        this.#lines.push(`${file} hung in or after:`, ...tests);
      this.#open.clear();
    }
  }

  /** Empty if no process has timed out. */
  text() {
    return this.#lines.length === 0 ? '' : ['', ...this.#lines, ...leftChildren(), ''].join('\n');
  }
}

/** A child that hangs outlives its test's process, and stays in this process group. Tests start it by its path. */
function leftChildren() {
  const [head, ...rows] = outputOf('ps', ['-A', '-ww', '-o', 'pid,pgid,etime,time,stat,args']).split('\n');
  const all = rows.map((row) => ({ row, ids: row.trim().split(/ +/, 2).map(Number) }));
  const group = all.find(({ ids }) => ids[0] === process.pid)?.ids[1];
  return all
    .filter(({ row, ids }) => ids[1] === group && ids[0] !== process.pid && row.includes(process.execPath))
    .flatMap(({ row, ids }) => ['still running:', head, row, ...nativeStacks(ids[0])]);
}

/** One line for each thread, innermost frame first. They tell a deadlock in Node from a promise that never settles. */
function nativeStacks(pid) {
  const threads = outputOf('gdb', ['-p', String(pid), '-batch', '-nx', '-ex', `thread apply all bt ${FRAMES_MAX}`]);
  const namesOf = (thread) =>
    Array.from(thread.matchAll(/^#\d+ +(?:0x\w+ in )?((?:\(anonymous namespace\)|[^(<])+)/gm), ([, name]) =>
      name.trim(),
    );
  return new Set(
    threads
      .split(/^Thread \d+/m)
      .slice(1)
      .map((thread) => `  ${namesOf(thread).join(' < ')}`),
  );
}

/** Empty where the program is missing. */
function outputOf(program, args) {
  const env = { ...process.env, DEBUGINFOD_URLS: '' };
  return spawnSync(program, args, { encoding: 'utf8', env, timeout: 60_000 }).stdout ?? '';
}
