/** Input as messages show it: it must not move a terminal's cursor, forge a line of a log or reorder the text. */

const QUOTED_LENGTH_MAX = 80;
/** Control characters (ANSI sequences begin with one), line and paragraph separators, bidi marks, lone surrogates. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\p{Cs}\uFEFF]/gu;

/** A whole message with what is unprintable as `\uXXXX`. The output of `JSON.stringify` keeps its meaning. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** A piece of input in double quotes, escaped and shortened. */
export function quote(text: string): string {
  const quoted = printable(JSON.stringify(text.slice(0, QUOTED_LENGTH_MAX)));
  return text.length > QUOTED_LENGTH_MAX ? `${quoted}...` : quoted;
}
