/**
 * Event-sourced bank accounts: a stream of events and snapshots for each, writers that race without a lock, and a
 * projection over all accounts.
 * Run it with `node examples/aggregate.js [directory]`.
 */
import { isMillraceError, open } from 'millrace';

const SNAPSHOT_EVERY = 10;

/** Reads back to the newest snapshot, so loading costs the same however long the history is. */
async function load(account) {
  // Asked before the read, so that an event which the state lacks always causes a conflict.
  const { firstOffset, durableOffset } = await account.info();
  const events = [];
  let state = firstOffset === 0 ? { balance: 0 } : undefined;
  for await (const { headers, value } of account.read({ reverse: true, onTrimmed: 'error' })) {
    const type = new Map(headers).get('type');
    if (type === 'Snapshot') {
      state = value;
      break;
    }
    events.push({ type, data: value });
  }
  if (state === undefined) throw new Error('the balance is unknown: events were removed without a later snapshot');
  return { state: events.reduceRight(evolve, state), nextOffset: durableOffset, replayed: events.length };
}

function evolve({ balance }, { type, data }) {
  return { balance: balance + (type === 'Deposited' ? data.amount : -data.amount) };
}

/** Appends the event that `decide` makes of the current state. Returns false when it makes none. */
async function execute(account, commandId, decide) {
  const recordOf = (type, value) => ({ value, headers: Object.entries({ type, commandId }) });
  for (;;) {
    const { state, nextOffset, replayed } = await load(account);
    const event = decide(state);
    if (event === undefined) return false;
    const records = [recordOf(event.type, event.data)];
    if (replayed + 1 >= SNAPSHOT_EVERY) records.push(recordOf('Snapshot', evolve(state, event)));
    try {
      await account.appendMany(records, { expectedOffset: nextOffset });
      return true;
    } catch (error) {
      // Another writer was first and nothing was stored: decide again on the new state.
      if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT')) throw error;
    }
  }
}

function deposit(amount) {
  return () => ({ type: 'Deposited', data: { amount } });
}

function withdraw(amount) {
  return ({ balance }) => (balance >= amount ? { type: 'Withdrawn', data: { amount } } : undefined);
}

/** Adds the new events of all accounts to the bank's totals. A crash at any point counts no event twice. */
async function project(store) {
  const feed = await store.feed('accounts', { prefix: 'account-' });
  const view = (await store.stream('totals', { cleanup: 'compact' })).json();
  // Asked first, so that a second instance which commits meanwhile causes a conflict.
  const expectedOffset = (await view.info()).durableOffset;
  let totals = { Deposited: 0, Withdrawn: 0 };
  for await (const { value } of view.read({ from: 'last' })) totals = value;
  let last;
  for await (const { position, headers, value } of feed.read({ from: { reference: 'totals' } })) {
    const type = String(new Map(headers).get('type'));
    if (type !== 'Snapshot') totals[type] += JSON.parse(value).amount;
    last = position;
  }
  if (last === undefined) return totals;
  // The totals and the position that they include are stored together or not at all.
  await store
    .batch()
    .append(view, [{ key: 'bank', value: totals }], { expectedOffset })
    .storeOffset(feed, 'totals', last)
    .commit();
  return totals;
}

const store = await open({ dir: process.argv[2] ?? '.data/aggregate', wal: { slotBytes: 1024 * 1024 } });
try {
  const account = (await store.stream('account-1')).json();
  await execute(account, 'deposit', deposit(100));
  const racing = Array.from({ length: 20 }, (_, index) => execute(account, `withdrawal-${index}`, withdraw(8)));
  const accepted = (await Promise.all(racing)).filter(Boolean).length;
  const { state, replayed } = await load(account);
  console.log(`${accepted} of 20 withdrawals accepted, balance ${state.balance}, ${replayed} events replayed`);
  await execute((await store.stream('account-2')).json(), 'deposit', deposit(50));
  const totals = await project(store);
  console.log(`all accounts: ${totals.Deposited} deposited, ${totals.Withdrawn} withdrawn`);
} finally {
  await store.close();
}
