/** The reporter of `npm test`: the totals of `test-reporter.mjs` or, after a failure, all but the tests that passed. */
import { stripVTControlCharacters } from 'node:util';
import report from './test-reporter.mjs';

async function* summary(events) {
  let whole = '';
  for await (const text of report(events)) whole += text;
  const [results] = stripVTControlCharacters(whole).split('\nslowest files:\n');
  if (results.includes('✖')) yield results.replace(/^ *[✔▶] .*\n+/gm, '');
  else yield results.slice(Math.max(0, results.lastIndexOf('ℹ tests ')));
}

export default summary;
