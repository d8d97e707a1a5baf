/** The page's address, `#{path}?{query}`, and its entries in the browser's history. */

export const addressOf = (name, query) => withQuery(`#/streams/${encodeURIComponent(name)}`, query);

/** The page of a stream that begins at this record. Unlike `from`, `at` does not fill a field of the form. */
export const recordAddressOf = (name, offset) => addressOf(name, { at: offset });

/** A copy of `query` in which `fields` replace the parameters of their names. It is sorted, and has no blank ones. */
export function changed(query, fields = {}) {
  const kept = [...query].filter(([name]) => !Object.hasOwn(fields, name));
  const result = new URLSearchParams([...kept, ...Object.entries(fields)].filter(([, value]) => (value ?? '') !== ''));
  result.sort();
  return result;
}

/** Gives the current view another query, without an event. The same request as the last one adds no entry. */
export function visit(query) {
  const { history } = window;
  const asked = String(changed(query));
  const isRepeated = asked === (history.state ?? String(currentQuery()));
  history[isRepeated ? 'replaceState' : 'pushState'](asked, '', withQuery(currentPath(), asked));
}

/** The entry of the history that is current when this is constructed. Its state is the query that was asked for. */
export class HistoryEntry {
  query = currentQuery();
  #hash = location.hash;

  /** Makes the address say what the view shows by now. Does nothing once the user has gone to another address. */
  rewrite(query) {
    const hash = withQuery(currentPath(), query);
    if (location.hash !== this.#hash || hash === this.#hash) return;
    window.history.replaceState(window.history.state ?? String(this.query), '', hash);
    this.#hash = location.hash;
  }
}

const currentPath = () => location.hash.split('?')[0] || '#/';
const currentQuery = () => changed(new URLSearchParams(/\?.*/.exec(location.hash)?.[0]));

function withQuery(path, query) {
  const text = String(new URLSearchParams(query));
  return text === '' ? path : `${path}?${text}`;
}
