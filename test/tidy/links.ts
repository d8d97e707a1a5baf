/** Links between documents: a page that moved takes its readers along. */
import { posix } from 'node:path';
import type { TextFile, Violation } from './repository.ts';

/** Relative links of Markdown. */
const LINK = /(?<=\]\()(?![a-z]+:)[^)\s]+(?=\))/g;
/** Pages that messages and comments name, from the repository's root. */
const MENTION = /\bdocs\/[\w/-]+\.md(#[\w-]+)?/g;

/** Links in Markdown, and pages named in the shipped code, that lead to no file, folder or heading. */
export function brokenLinks(files: readonly TextFile[], paths: readonly string[]): Violation[] {
  const pages = files.filter(({ path }) => path.endsWith('.md'));
  const code = files.filter(({ path }) => /^(src|workers|examples)\/.*(?<!\.md)$/.test(path));
  const targets = new Set([...paths, ...paths.flatMap(foldersAbove), ...pages.flatMap(anchorsOf)]);
  const check = ({ path, text }: TextFile, pattern: RegExp, resolve: (link: string) => string): Violation[] =>
    (text.match(pattern) ?? [])
      .filter((link) => !targets.has(resolve(link)))
      .map((link) => `${path}: the link to ${link} leads nowhere`);
  return [
    ...pages.flatMap((page) => check(page, LINK, (link) => resolveLink(page.path, link))),
    ...code.flatMap((file) => check(file, MENTION, (link) => link)),
  ];
}

function resolveLink(from: string, link: string): string {
  const [file = '', anchor] = link.split('#');
  const path = file === '' ? from : posix.join(posix.dirname(from), file).replace(/\/$/, '');
  return anchor !== undefined && path.endsWith('.md') ? `${path}#${anchor}` : path;
}

/** `path#anchor` for each heading, as GitHub spells it. */
function anchorsOf({ path, text }: TextFile): string[] {
  const headings = text.replace(/^```[^]*?^```/gm, '').match(/(?<=^#+ ).+/gm) ?? [];
  const words = headings.map((heading) => heading.toLowerCase().replace(/[^\p{L}\d _-]/gu, ''));
  return words.map((each) => `${path}#${each.replaceAll(' ', '-')}`);
}

function foldersAbove(path: string): string[] {
  const folder = posix.dirname(path);
  return folder === '.' ? ['.'] : [folder, ...foldersAbove(folder)];
}
