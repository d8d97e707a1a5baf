import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CliHost } from './cli-process.ts';

test('the help, and a command that takes no URL, name all that do', async (t) => {
  const host = new CliHost();
  t.after(() => host.end());
  const help = await host.succeed(['--help']);
  const names = [...help.split('Commands:')[1]!.matchAll(/^ {2}([a-z-]+) [[<]/gm)].map(([, name]) => name!);
  const taking = [];
  for (const name of names.filter((each) => each !== 'help'))
    if (/URL\s+of\s+its\s+server/.test(await host.succeed(['help', name]))) taking.push(name);
  const { stderr } = await host.run(['verify', 'http://127.0.0.1:1']);
  const listed = /only (.*) take the URL/.exec(stderr)?.[1]?.split(/, | and /);
  assert.ok(taking.length > 1);
  assert.deepEqual(listed?.toSorted(), taking.toSorted());
  const inHelp = /\n\n([a-z,\s]+?)\salso take the URL/.exec(help)?.[1]?.split(/,\s|\sand\s/);
  assert.deepEqual(inHelp?.toSorted(), taking.toSorted());
});
