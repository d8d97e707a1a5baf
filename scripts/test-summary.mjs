/** The reporter of `npm test`: as `test-reporter.mjs`, but only the failures and the totals. */
import report from './test-reporter.mjs';

/** Node's spec reporter ends with the totals, and repeats every failure after them. */
const TOTALS = /ℹ tests \d+/;
const SLOWEST = '\nslowest files:\n';

async function* summary(events) {
  const output = [];
  let isAtEnd = false;
  for await (const text of report(withOutput(events, output))) {
    if (text === SLOWEST) return;
    isAtEnd ||= TOTALS.test(text);
    yield* output.splice(0);
    if (isAtEnd) yield text;
  }
}

/** A process that crashes says why only in its own output, which is shown if the process fails. */
async function* withOutput(events, output) {
  const printed = new Map();
  for await (const event of events) {
    const { type, data } = event;
    if (type === 'test:stderr') printed.set(data.file, (printed.get(data.file) ?? '') + data.message);
    if (type === 'test:diagnostic' && /asynchronous activity/.test(data.message)) output.push(`${data.message}\n`);
    if (type === 'test:fail' && printed.has(data.name)) output.push(printed.get(data.name));
    yield event;
  }
}

export default summary;
