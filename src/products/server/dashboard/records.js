/** A record as a row: keys, values and headers as text, pretty JSON or hexadecimal digits. Always as text nodes. */
import { recordAddressOf } from './address.js';
import { describe, download, streamPathOf } from './api.js';
import { element, setText } from './dom.js';
import { bytes, plural, time } from './format.js';
import { prettyJson } from './json.js';

const HEX_ROW_BYTES = 16;
/** Control characters that a browser would not show. */
const INVISIBLE = /[^\P{Cc}\t\n\r]/gu;
/** A terminal's code for a colour. Only the views of plain text and hexadecimal digits show it. */
const COLOUR_CODE = /[^\P{Cc}\t\n\r]\[[\d;:]*m/gu;
/** Longer values open on demand. */
const LINES_SHOWN = 3;
const CHARACTERS_SHOWN = 180;

/** `name` is the stream's, for the links to the record and to its whole value. */
export function recordRow(record, view, name) {
  const { offset, timestamp, key, value, keyBytes, valueBytes } = record;
  const isValueCut = isCut(value, valueBytes);
  return element(
    'tr',
    {},
    element(
      'th',
      { scope: 'row', class: 'number' },
      element('a', { href: recordAddressOf(name, offset) }, String(offset)),
    ),
    element('td', { class: 'time' }, time(timestamp)),
    element('td', { class: 'bytes' }, ...contentNodes(key, view, 'no key'), ...restOfKey(key, keyBytes)),
    element(
      'td',
      { class: 'bytes' },
      ...contentNodes(value, view, 'tombstone', isValueCut),
      isValueCut ? restOfValue(record, name) : '',
      ...headerNodes(record, view),
    ),
  );
}

/** In their order, below the value. Many open on demand. */
function headerNodes({ headers, headerCount, headerBytes }, view) {
  if (headers === undefined) return [];
  const pairs = headers.flatMap(([name, value]) => [
    element('dt', {}, name),
    element('dd', {}, ...contentNodes(value, view, 'null')),
  ]);
  const nodes = [element('dl', { class: 'headers' }, ...pairs)];
  const shownBytes = headers.flat().reduce((sum, part) => sum + bytesOf(part ?? '').length, 0);
  const total = plural(headerCount, 'header');
  if (shownBytes < headerBytes) {
    nodes.push(element('p', { class: 'muted' }, `preview, ${total} of ${bytes(headerBytes)} in total`));
  }
  if (headers.length <= LINES_SHOWN) return nodes;
  return [element('details', {}, element('summary', { class: 'muted' }, total), ...nodes)];
}

const isCut = (content, wholeBytes) => content !== null && bytesOf(content).length < wholeBytes;

function restOfKey(key, keyBytes) {
  if (!isCut(key, keyBytes)) return [];
  return [element('p', { class: 'muted' }, `preview, ${bytes(keyBytes)} in total`)];
}

/** A value that was cut, and where all of it is. */
function restOfValue({ offset, valueBytes }, name) {
  const link = element('button', { type: 'button', class: 'link' }, 'download');
  const failure = element('span', { class: 'failure', role: 'alert' });
  link.addEventListener('click', () => {
    setText(failure, '');
    download(`${streamPathOf(name)}/records/${offset}`, `record-${offset}`).catch((error) => {
      setText(failure, ` The download failed. ${describe(error)}`);
    });
  });
  return element('p', { class: 'muted' }, `preview, ${bytes(valueBytes)} in total · `, link, failure);
}

function contentNodes(content, view, absent, isPreview) {
  if (content === null) return [element('span', { class: 'absent' }, absent)];
  const isBinary = typeof content !== 'string' || (view === 'auto' && hasControls(content));
  if (content === '') return [element('span', { class: 'absent' }, 'empty')];
  if (isBinary || view === 'hex') return [hexNode(bytesOf(content))];
  const pretty = view === 'auto' ? prettyJson(content, isPreview) : undefined;
  const readable = pretty ?? (view === 'auto' ? content.replace(COLOUR_CODE, '') : content);
  const text = readable.replace(INVISIBLE, (control) => `\\x${hexOf(control.charCodeAt(0))}`);
  return [textNode(text, pretty === undefined ? 'plain' : 'json')];
}

/** The escape character does not count, because log lines have it in their colour codes. */
const hasControls = (text) => text.replaceAll('\x1b', '').search(INVISIBLE) >= 0;

function textNode(text, kind) {
  const lines = text.split('\n');
  const all = element('pre', { class: kind }, text);
  if (lines.length <= LINES_SHOWN && text.length <= CHARACTERS_SHOWN) return all;
  // On one line a document says more than its first three lines would.
  const line = kind === 'json' ? lines.map((part) => part.trim()).join(' ') : (lines[0] ?? '');
  const isWhole = kind === 'json' && line.length <= CHARACTERS_SHOWN;
  const start = isWhole ? line : `${line.slice(0, CHARACTERS_SHOWN)}…`;
  return element('details', {}, element('summary', { class: kind }, start), all);
}

const hexOf = (byte) => byte.toString(16).padStart(2, '0');

/** Position, digits and printable characters, sixteen bytes a row. */
function hexNode(content) {
  const rows = [];
  for (let at = 0; at < content.length; at += HEX_ROW_BYTES) {
    const part = [...content.subarray(at, at + HEX_ROW_BYTES)];
    const digits = part.map(hexOf).join(' ');
    const text = part.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '·')).join('');
    rows.push(`${at.toString(16).padStart(4, '0')}  ${digits.padEnd(HEX_ROW_BYTES * 3 - 1)}  ${text}`);
  }
  const all = element('pre', { class: 'hex' }, rows.join('\n'));
  if (rows.length <= LINES_SHOWN) return all;
  return element('details', {}, element('summary', {}, `${rows[0]} …`), all);
}

/** The bytes of a content as the server gives it: text, or `{ base64 }`. */
function bytesOf(content) {
  if (typeof content === 'string') return new TextEncoder().encode(content);
  return Uint8Array.from(atob(content.base64), (character) => character.charCodeAt(0));
}
