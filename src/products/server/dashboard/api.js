/** Requests to the server that this page came from. */
import { byId, element, setText } from './dom.js';

const TOKEN_KEY = 'millrace-token';
const TIMEOUT_MS = 10_000;

/** Of this tab, and no longer than it is open. */
let token = read();
/** One question at a time, however many requests wait for its answer. */
let asking;

function read() {
  try {
    return sessionStorage.getItem(TOKEN_KEY) ?? undefined;
  } catch {
    return undefined;
  }
}

export class Problem extends Error {
  constructor({ status, code, detail, retryable }) {
    super(detail);
    Object.assign(this, { status, code, retryable });
  }
}

/** What the server says of a stream that is gone is for programs: how to make one. */
export function describe(error) {
  if (!(error instanceof Problem)) return 'The server does not answer. What is still shown may be out of date.';
  if (error.code === 'ERR_MILLRACE_STREAM_NOT_FOUND') return 'Stream not found.';
  return error.status === 400 ? error.message : `${error.message} (${error.code ?? error.status})`;
}

/** Throws a `Problem` for what the server refuses. A request with a `signal` has no timeout. */
export async function get(path, { history, signal } = {}) {
  for (;;) {
    const sent = token;
    const headers = {
      ...(sent && { authorization: `Bearer ${sent}` }),
      ...(history && { 'millrace-history': history }),
    };
    const response = await fetch(path, {
      headers,
      cache: 'no-store',
      signal: signal ?? AbortSignal.timeout(TIMEOUT_MS),
    });
    if (response.ok) return response;
    const { status, statusText } = response;
    if (status !== 401) throw new Problem({ status, detail: statusText, ...(await response.json().catch(() => ({}))) });
    if (sent === token) await askForToken(sent !== undefined);
  }
}

export const streamPathOf = (name) => `/v1/streams/${encodeURIComponent(name)}`;

export const getJson = async (path) => (await get(path)).json();

export async function linesOf(response) {
  const lines = (await response.text()).split('\n');
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line));
}

/** Server-sent events, each with any `name`, `id` and `data`. An `EventSource` would not carry the token. */
export async function* eventsOf(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const blocks = (rest + chunk.value).split('\n\n');
    rest = blocks.pop();
    for (const block of blocks) {
      const fields = block.split('\n').map((line) => /^(\w*): (.*)$/s.exec(line)?.slice(1) ?? []);
      const { event: name, id, data } = Object.fromEntries(fields);
      if (name === 'problem') throw new Problem(JSON.parse(data));
      yield { name, id, data: data && JSON.parse(data) };
    }
  }
}

/** Saves what is at a path as a file. A link alone would not carry the token. */
export async function download(path, name) {
  const address = URL.createObjectURL(await (await get(path)).blob());
  const link = element('a', { href: address, download: name });
  link.click();
  URL.revokeObjectURL(address);
}

// Escape gives no token, and without one there is nothing to show.
byId('token-dialog').addEventListener('close', ({ target }) => asking && target.showModal());

function askForToken(isWrong) {
  asking ??= new Promise((resolve) => {
    const dialog = byId('token-dialog');
    setText(byId('token-hint'), isWrong ? 'Invalid token.' : 'The token is stored until you close this tab.');
    const done = () => {
      // What no header can carry is no token either.
      token = byId('token').value.replace(/[^\x21-\x7e]/g, '');
      try {
        sessionStorage.setItem(TOKEN_KEY, token);
      } catch {
        // Without storage it lasts as long as the page.
      }
      asking = undefined;
      resolve();
    };
    byId('token-form').addEventListener('submit', done, { once: true });
    dialog.showModal();
    byId('token').select();
  });
  return asking;
}
