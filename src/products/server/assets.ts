/** Files that the server hands out, read or generated once: no path of a request ever reaches the file system. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { flat } from '../../base/write-text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { Exchange } from './exchange.ts';
import { openApiText } from './openapi/document.ts';
import { passes } from './preconditions.ts';
import { badRequest } from './problem.ts';
import type { Route } from './router.ts';

interface Asset {
  readonly mediaType: string;
  readonly body: Buffer;
  readonly entityTag: string;
}

const assets = new Map<string, Asset>();

/** Unless `load` makes the content, it is that of a file beside this module. */
function assetOf(name: string, mediaType: string, load = () => contentOf(join(import.meta.dirname, name))): Asset {
  return assets.getOrInsertComputed(name, () => {
    const body = load();
    return { mediaType, body, entityTag: `"${createHash('sha256').update(body).digest('base64url')}"` };
  });
}

/** What is missing was left behind by a bundler. */
function contentOf(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new MillraceError(
      'ERR_MILLRACE_READ_FAILED',
      `${path}: not readable; a bundle needs the server's static files next to it, ` +
        'see docs/guides/deploying.md#bundling',
      { cause: error },
    );
  }
}

function sendAsset(exchange: Exchange, { mediaType, body, entityTag }: Asset, headers: Record<string, string>): void {
  const all = { 'cache-control': 'no-cache', etag: entityTag, ...headers };
  if (passes(exchange, all)) exchange.send(200, mediaType, body, all);
}

export function getOpenApi(exchange: Exchange, routes: readonly Route[]): void {
  const asset = assetOf('openapi.json', 'application/json', () => Buffer.from(flat(openApiText(routes))));
  sendAsset(exchange, asset, {});
}

/** Nothing but the files of the page itself, and no text that ever becomes markup or script. */
const PAGE_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');
const PAGE_HEADERS = { 'content-security-policy': PAGE_POLICY };
const PAGE_FOLDER = 'dashboard';
const SCRIPT = 'text/javascript; charset=utf-8';
const STYLE = 'text/css; charset=utf-8';

const PAGE_FILES: Readonly<Record<string, string>> = {
  'address.js': SCRIPT,
  'api.js': SCRIPT,
  'app.js': SCRIPT,
  'attention.js': SCRIPT,
  'chart.js': SCRIPT,
  'consumers.js': SCRIPT,
  'feeds.js': SCRIPT,
  'dom.js': SCRIPT,
  'format.js': SCRIPT,
  'icon.svg': 'image/svg+xml',
  'json.js': SCRIPT,
  'layout.css': STYLE,
  'overview.js': SCRIPT,
  'record-list.js': SCRIPT,
  'record-reader.js': SCRIPT,
  'records.js': SCRIPT,
  'search.js': SCRIPT,
  'selection.js': SCRIPT,
  'stream.js': SCRIPT,
  'streams.js': SCRIPT,
  'style.css': STYLE,
  'theme.js': SCRIPT,
};

export function getPage(exchange: Exchange): void {
  sendAsset(exchange, assetOf(join(PAGE_FOLDER, 'index.html'), 'text/html; charset=utf-8'), PAGE_HEADERS);
}

export function getPageFile(exchange: Exchange): void {
  const file = exchange.parameter('file');
  const mediaType = Object.hasOwn(PAGE_FILES, file) ? PAGE_FILES[file] : undefined;
  if (mediaType === undefined) throw badRequest(404, `the dashboard has no file ${JSON.stringify(file)}`);
  sendAsset(exchange, assetOf(join(PAGE_FOLDER, file), mediaType), PAGE_HEADERS);
}
