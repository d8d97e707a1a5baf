/** Indents JSON from its source text: parsing would round numbers, drop or reorder keys, and undo escapes. */

/** Deeper documents stay as they are: their indentation would grow with the square of their length. */
const DEPTH_MAX = 32;
/** A string, which may be cut off, an empty object or array, punctuation, or a number or literal. */
const TOKEN = /"(?:[^"\\]|\\.?)*"?|\{\s*\}|\[\s*\]|[[\]{},:]|[^\s[\]{},:"]+/g;

/** `undefined` for what is no JSON object or array, or is nested too deeply. A preview is only its beginning. */
export function prettyJson(text, isPreview) {
  if (!/^\s*[[{]/.test(text)) return undefined;
  const tokens = text.match(TOKEN);
  if (!(isPreview ? beginsJson(tokens) : isJson(text))) return undefined;
  let depth = 0;
  let pretty = '';
  const newLine = () => `\n${'  '.repeat(depth)}`;
  for (const token of tokens) {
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

/** Whether the tokens are values between punctuation, within a bracket that is still open. The last may be cut off. */
function beginsJson(tokens) {
  let depth = 0;
  return tokens.slice(0, -1).every((token, index) => {
    if (token === '{' || token === '[') depth += 1;
    else if (token === '}' || token === ']') depth -= 1;
    else if (token !== ',' && token !== ':' && !(isJson(token) && /^[\]},:]$/.test(tokens[index + 1]))) return false;
    return depth > 0;
  });
}

function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
