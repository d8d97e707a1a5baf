/** Indents JSON from its source text: parsing would round numbers, drop or reorder keys, and undo escapes. */

/** Deeper documents stay as they are: their indentation would grow with the square of their length. */
const DEPTH_MAX = 32;
/** A string, an empty object or array, punctuation, or a number or literal. */
const TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[[\]{},:]|[^\s[\]{},:"]+/g;

/** `undefined` for what is no JSON object or array, or is nested too deeply. */
export function prettyJson(text) {
  if (!/^\s*[[{]/.test(text) || !isJson(text)) return undefined;
  let depth = 0;
  let pretty = '';
  const newLine = () => `\n${'  '.repeat(depth)}`;
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === '{' || token === '[') {
      depth += 1;
      if (depth > DEPTH_MAX) return undefined;
      pretty += token + newLine();
    } else if (token === '}' || token === ']') {
      depth -= 1;
      pretty += newLine() + token;
    } else if (token === ',') pretty += token + newLine();
    else if (token === ':') pretty += ': ';
    else pretty += token.startsWith('"') ? token : token.replace(/\s/g, '');
  }
  return pretty;
}

function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
