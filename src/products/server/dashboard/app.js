/** The page: which view the address names, and asking again as long as somebody looks. */
import { describe, Problem } from './api.js';
import { ConsumersView } from './consumers.js';
import { byId, setNote, setText } from './dom.js';
import { Overview } from './overview.js';
import { SearchView } from './search.js';
import { StreamView } from './stream.js';
import { bindTheme } from './theme.js';

const INTERVAL_MS = 1_000;
const RETRY_MS = 3_000;

/** By the id of their element. */
const views = {
  overview: new Overview(),
  'all-consumers': new ConsumersView(),
  search: new SearchView(),
  stream: new StreamView(),
};
let timer;
/** Answers to questions of a view that was left are dropped. */
let turn = 0;

/** The addresses are `#/streams/{name}?{query}`, `#/search?{query}` and `#/consumers`. Any other is the overview. */
function viewOfAddress() {
  if (location.hash === '#/consumers') return views['all-consumers'];
  if (/^#\/search(?:\?|$)/.test(location.hash)) return views.search;
  const [, name] = /^#\/streams\/([^/?]+)(?:\?|$)/.exec(location.hash) ?? [];
  if (name === undefined) return views.overview;
  try {
    views.stream.name = decodeURIComponent(name);
    return views.stream;
  } catch {
    return views.overview;
  }
}

function show(view) {
  for (const [id, each] of Object.entries(views)) {
    byId(id).hidden = each !== view;
    byId(`${id}-link`)?.setAttribute('aria-current', each === view ? 'page' : 'false');
  }
  document.title = view === views.overview ? 'millrace' : `${view.name} · millrace`;
}

function setState(state, text) {
  const node = byId('state');
  node.dataset.state = state;
  setText(node, text);
}

async function refresh() {
  clearTimeout(timer);
  const mine = ++turn;
  let wait = INTERVAL_MS;
  let hasHead = false;
  try {
    // The head of the page is that of the store, whatever is below.
    await views.overview.refreshHead(setState);
    hasHead = true;
    const view = viewOfAddress();
    await view.refresh(() => mine === turn);
    if (mine === turn) setNote(byId('notice'), undefined);
  } catch (error) {
    if (mine !== turn) return;
    wait = RETRY_MS;
    const isProblem = error instanceof Problem;
    setNote(byId('notice'), describe(error));
    views.stream.leave();
    // A refusal of one stream says nothing of the store.
    if (!isProblem || !hasHead) {
      setState('lost', isProblem ? 'Unavailable' : 'No connection');
      views.overview.lose();
    }
  }
  if (mine === turn && !document.hidden) timer = setTimeout(refresh, wait);
}

function navigate() {
  const view = viewOfAddress();
  show(view);
  views.stream.leave();
  views.search.stop();
  view.enter();
  void refresh();
}

bindTheme(byId('theme'));
// Following this link would change the address, and so the view.
document.querySelector('.skip').addEventListener('click', (event) => {
  event.preventDefault();
  byId('main').focus();
});
window.addEventListener('hashchange', ({ oldURL, newURL }) => {
  if (oldURL.split('?')[0] !== newURL.split('?')[0]) {
    byId('main').focus({ preventScroll: true });
    window.scrollTo(0, 0);
  }
  navigate();
});
document.addEventListener('visibilitychange', () => {
  if (document.hidden) views.stream.leave();
  else void refresh();
});
document.addEventListener('refresh', () => void refresh());
navigate();
