/** Node's spec reporter. Hangs and the slowest files come last. */
import { relative } from 'node:path';
import { compose } from 'node:stream';
import { spec as Spec } from 'node:test/reporters';
import { HungTests } from './hung-tests.mjs';
import { ROOT } from './paths.mjs';

const SLOWEST_FILES = 20;

async function* report(events) {
  const times = new Map();
  const hung = new HungTests();
  yield* compose(watched(events, times, hung), new Spec());
  yield hung.text();
  if (times.size < 2) return;
  yield '\nslowest files:\n';
  for (const [file, time] of [...times].sort(([, a], [, b]) => b - a).slice(0, SLOWEST_FILES)) {
    yield `${(time / 1_000).toFixed(1).padStart(7)} s  ${file}\n`;
  }
}

/** Adds the time of each outermost test or suite to the file that declares it. */
async function* watched(events, times, hung) {
  for await (const event of events) {
    hung.note(event);
    const { type, data } = event;
    if ((type === 'test:pass' || type === 'test:fail') && data.nesting === 0 && data.file !== undefined) {
      const file = relative(ROOT, data.file);
      times.set(file, (times.get(file) ?? 0) + data.details.duration_ms);
    }
    yield event;
  }
}

export default report;
