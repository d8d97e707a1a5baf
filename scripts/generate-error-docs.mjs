/**
 * `npm run docs`: writes docs/reference/errors.md from the comments in src/errors, so that a code and its
 * meaning are written once. With `--check` nothing is written; the exit code says whether the page is up to date.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { ROOT } from './paths.mjs';

const SOURCE = 'src/errors/codes.ts';
const WARNINGS_SOURCE = 'src/errors/warnings.ts';
const PAGE = 'docs/reference/errors.md';

const INTRODUCTION = `# Errors

<!-- Written by \`npm run docs\` from ${SOURCE} and ${WARNINGS_SOURCE}: change the comments there. -->

To handle a failed call, test the \`code\` of its \`MillraceError\`, as in
\`isMillraceError(error, 'ERR_MILLRACE_LOCKED')\`. Codes are stable, while messages may change. \`kind\` is one of the
headings below, and \`retryable\` says whether the same call may succeed later without any repair.
\`details\` holds context such as file, position and offsets, and \`cause\` any underlying system or service error.

\`isMillraceError\` also recognises errors of another copy of the package, and errors from worker threads.
The \`name\` of \`ERR_MILLRACE_ABORTED\` is \`AbortError\`, as for Node's own aborts.
`;

const WARNINGS_INTRODUCTION = `
## Warnings

A problem that fails no call is reported as a process warning with a stable \`code\`. Node prints it on standard error.
Receive warnings with \`process.on('warning', listener)\`, or hide one with \`node --disable-warning=CODE\`.

An error that has no caller to reject can also be a warning, under its own code: a failed write of consumer offsets at
exit, or a loss of ownership while nothing listens to failures. The other codes are:

`;

const file = parse(SOURCE);
const page = renderPage(
  readUnion(file, 'ErrorKind'),
  readCodes(file),
  readUnion(parse(WARNINGS_SOURCE), 'WarningCode'),
);

if (process.argv.includes('--check')) {
  const isCurrent = readFileSync(join(ROOT, PAGE), 'utf8') === page;
  if (!isCurrent) console.error(`${PAGE} differs from its sources: run npm run docs`);
  process.exitCode = isCurrent ? 0 : 1;
} else {
  writeFileSync(join(ROOT, PAGE), page);
}

function parse(path) {
  return ts.createSourceFile(path, readFileSync(join(ROOT, path), 'utf8'), ts.ScriptTarget.ES2023, true);
}

/** The members of a union type, with their comments. */
function readUnion(tree, name) {
  const union = tree.statements.find((node) => ts.isTypeAliasDeclaration(node) && node.name.text === name);
  return union.type.types.map((member) => ({ name: member.literal.text, meaning: commentBefore(tree, member) }));
}

/** The properties of `ERROR_CODES`, with their comments. */
function readCodes(tree) {
  const declarations = tree.statements
    .filter(ts.isVariableStatement)
    .flatMap((node) => node.declarationList.declarations);
  const table = declarations.find((node) => node.name.text === 'ERROR_CODES');
  return table.initializer.expression.properties.map((property) => {
    const fields = Object.fromEntries(
      property.initializer.properties.map((field) => [field.name.text, field.initializer.getText()]),
    );
    return {
      code: property.name.text,
      meaning: commentBefore(tree, property),
      kind: fields.kind.slice(1, -1),
      retryable: fields.retryable === 'true',
    };
  });
}

/** The text of the comment between `node` and whatever stands in front of it, a `|` of a union included. */
function commentBefore(tree, node) {
  const siblings = node.parent.types ?? node.parent.properties;
  const index = siblings.indexOf(node);
  const from = index === 0 ? node.parent.pos : siblings[index - 1].end;
  const comment = /\/\*\*(.*?)\*\//s.exec(tree.text.slice(from, node.getStart()));
  if (comment === null) throw new Error(`${tree.fileName}: ${node.getText()} has no comment to say what it means`);
  const lines = comment[1].split('\n').map((line) => line.replace(/^\s*\*/, '').trim());
  return lines.join(' ').trim();
}

function renderPage(kinds, codes, warnings) {
  const sections = kinds.map(({ name: kind, meaning }) => {
    const rows = codes
      .filter((code) => code.kind === kind)
      .map(({ code, meaning, retryable }) => `- \`${code}\`${retryable ? ' (retryable)' : ''}: ${meaning}`);
    return `\n## ${kind}\n\n${meaning}\n\n${rows.join('\n')}\n`;
  });
  const rows = warnings.map(({ name, meaning }) => `- \`${name}\`: ${meaning}\n`);
  return [INTRODUCTION, ...sections, WARNINGS_INTRODUCTION, ...rows].join('');
}
