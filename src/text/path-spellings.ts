/**
 * The paths of conditions as jq, JSONPath, JSON Pointer and SQL spell them. A field may really be named `.env` or
 * `tags[0]`, so a condition tries its path both as it is written and in its plain spelling, which has only dots.
 */
import { invalid } from '../errors/argument-checks.ts';
import { LEVELS_MAX } from './json-field.ts';

export const PATH_LENGTH_MAX = 1_024;
/** A pattern for text in quotes. Only double quotes have escapes, which are those of JSON. */
export const QUOTED: string = /"(?:[^"\\]|\\.)*"|'[^']*'|`[^`]*`|“[^“”]*”|‘[^‘’]*’/.source;
/** A pattern for a name in quotes. A quote inside a name, as in `driver's`, is an ordinary character. */
export const QUOTED_NAME: string = String.raw`(?<=^|[.[>])(?:${QUOTED})`;

const QUOTED_NAMES = new RegExp(QUOTED_NAME, 'g');
const WHOLLY_QUOTED = new RegExp(`^(?:${QUOTED})$`);
/** A name in quotes, what stands in brackets, an arrow of SQL, or an escaped dot. */
const STEP = new RegExp(String.raw`(?:^|\.|->>?)(${QUOTED})|\.?\[(${QUOTED}|[^[\]]*)\]|->>?|\\\.`, 'g');
/** Wildcards, descents to any depth, slices, indexes from the end, filters and operators. */
const UNSUPPORTED = /(^|\.)\*+($|\.)|^\$?\.(.*\.)?\.|\[(-\d+|-?\d*:[-\d:]*|\d+,[\d, ]+)\]|\[\?|([<>!]=|\s[<>])$/;

/** Returns the paths that a condition tries, the plain one last. `field` names the path in errors. */
export function spellingsOf(path: string, field: string): string[] {
  if (path.length > PATH_LENGTH_MAX) throw invalid(`${field} must not be longer than ${PATH_LENGTH_MAX} characters`);
  if (UNSUPPORTED.test(withoutQuotedNames(path))) {
    throw invalid(
      `${field} must be a path such as user.id, items.0.sku, or items.sku for any element: put a name in double ` +
        'quotes if it really has these characters',
    );
  }
  const paths = [...new Set([path, plainPath(path)])];
  if (!paths.every((each) => each.isWellFormed())) throw invalid(`${field} must not contain an unpaired surrogate`);
  if (paths.some((each) => each.split('.').length > LEVELS_MAX))
    throw invalid(`${field} must not be more than ${LEVELS_MAX} levels deep`);
  return paths;
}

export function plainPath(path: string): string {
  const dotted = path.startsWith('/') ? path.replaceAll('/', '.') : path.replace(/^\$(?=[.[])/, '');
  const stepped = dotted.replace(STEP, (_step, quoted: string | undefined, bracketed: string | undefined) => {
    // A path goes through every element of an array anyway.
    if (bracketed === '' || bracketed === '*') return '';
    const name = quoted ?? bracketed ?? '';
    return `.${unquoted(name) ?? name}`;
  });
  return stepped.replace(/^\./, '');
}

/** Puts a letter in the place of each name in quotes, so that a check of the syntax does not look into them. */
export function withoutQuotedNames(path: string): string {
  return path.replace(QUOTED_NAMES, 'q');
}

/** Returns what the text says between its quotes, or `undefined` unless all of it is in quotes with valid escapes. */
export function unquoted(text: string): string | undefined {
  if (!WHOLLY_QUOTED.test(text)) return undefined;
  try {
    return text.startsWith('"') ? (JSON.parse(text) as string) : text.slice(1, -1);
  } catch {
    return undefined;
  }
}
