/**
 * A test file's path says how it runs: `test/kill/steps.system.threads.slow.test.ts` has the tags `system`, `threads`
 * and `slow`. A folder with the name of a tag gives it to all its files. docs/internals/testing.md explains each tag.
 */
import { filesBelow } from './paths.mjs';

/** A file that names no suite belongs to `engine`. */
export const SUITES = ['quick', 'engine', 'system', 'disks'];
const TAGS = [...SUITES, 'threads', 'alone', 'slow', 'core'];

/** Refuses a misspelt tag, which would change how a file runs unnoticed. */
export function testFiles() {
  const files = filesBelow('test').filter((file) => file.endsWith('.test.ts'));
  for (const file of files) {
    const unknown = suffixesOf(file).find((suffix) => !TAGS.includes(suffix));
    if (unknown !== undefined) throw new Error(`${file} has the tag ${unknown}, which is none of ${TAGS.join(', ')}`);
  }
  return files;
}

export function hasTag(file, tag) {
  return file.includes(`/${tag}/`) || suffixesOf(file).includes(tag);
}

export function suiteOf(file) {
  return SUITES.find((suite) => hasTag(file, suite)) ?? 'engine';
}

/** What a process loads before the file. The mutation tests use this too, so that they run a file as the gate does. */
export function preloadsOf(file) {
  const preloads = ['test/support/untracked-promises.ts'];
  return hasTag(file, 'threads') ? preloads : [...preloads, 'test/support/single-thread-default.ts'];
}

function suffixesOf(file) {
  return file.split('.').slice(1, -2);
}
