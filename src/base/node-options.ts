/** The options that Node runs with, from the three places where it takes them. */
import { readFileSync } from 'node:fs';

/** Its name as written, and its value where that is a word of its own. */
export type NodeOption = readonly string[];

type Section = Readonly<Record<string, string | number | boolean | readonly string[]>>;

interface Configuration {
  readonly nodeOptions?: Section;
  readonly permission?: Section;
  readonly configs?: readonly { readonly nodeVersion: number; readonly config: Configuration }[];
}

/** Spaces separate words, except within double quotes, where a backslash escapes the next character. */
const WORD = /(?:[^ "]|"(?:\\.|[^"\\])*")+/gs;
const QUOTED = /"((?:\\.|[^"\\])*)"/gs;
/** Node rewrites the other spellings to these. */
const CONFIG_FILE = /^--(?:experimental-)?config-file=/;

/** Read at once, because its path may be relative, and the working directory may change. */
const IN_FILE: readonly NodeOption[] = fileOptions();

/** Those of the configuration file, of `NODE_OPTIONS` and of the command line. A later one overrides an earlier one. */
export function nodeOptions(inVariable: readonly NodeOption[] = variableOptions()): NodeOption[] {
  return [...IN_FILE, ...inVariable, ...grouped(process.execArgv)];
}

/** Those of `NODE_OPTIONS`. */
export function variableOptions(): NodeOption[] {
  const words = process.env['NODE_OPTIONS']?.match(WORD) ?? [];
  return grouped(words.map((word) => word.replaceAll(QUOTED, (_, text: string) => text.replaceAll(/\\(.)/gs, '$1'))));
}

/** Whether the last mention of the flag `--name` turns it on; `undefined` without one. */
export function nodeFlag(name: string): boolean | undefined {
  const words = nodeOptions().map(([word = '']) => word.replaceAll('_', '-'));
  const last = words.findLast((word) => word === `--${name}` || word === `--no-${name}`);
  return last === undefined ? undefined : last === `--${name}`;
}

/** Node refuses a separate value that starts with a dash. */
function grouped(words: readonly string[]): NodeOption[] {
  const options: NodeOption[] = [];
  for (const word of words) options.push(word.startsWith('-') ? [word] : [...(options.pop() ?? []), word]);
  return options;
}

/** Node shows these neither in `execArgv` nor in `NODE_OPTIONS`. It has checked the file's form. */
function fileOptions(): NodeOption[] {
  const path = process.execArgv.findLast((word) => CONFIG_FILE.test(word))?.replace(CONFIG_FILE, '');
  if (path === undefined) return [];
  let file: Configuration;
  try {
    file = JSON.parse(readFileSync(path, 'utf8')) as Configuration;
  } catch {
    // It was a pipe, or the permission model hides it.
    return [];
  }
  const major = Number.parseInt(process.versions.node);
  const config = file.configs?.find(({ nodeVersion }) => nodeVersion === major)?.config ?? file;
  const options: Section = {
    ...config.nodeOptions,
    ...(config.permission && { permission: true, ...config.permission }),
  };
  return Object.entries(options).flatMap(([name, values]) =>
    [values]
      .flat()
      .map((value) => [value === true ? `--${name}` : value === false ? `--no-${name}` : `--${name}=${value}`]),
  );
}
