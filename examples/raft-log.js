/**
 * The storage of one Raft group, as docs/guides/raft-log.md describes it. Here a new leader overwrites two uncommitted
 * entries, and a snapshot trims the log:
 *
 *     const raft = await openRaftLog(await open('./raft'), 'group-1');
 *     await raft.appendEntries(0, 0, ['a', 'b', 'c'].map((command) => ({ term: 1, command })));
 *     await raft.appendEntries(1, 1, [{ term: 2, command: 'x' }]);
 *     await raft.saveSnapshot(1, 1);
 */
export async function openRaftLog(store, group) {
  const hardState = (await store.stream(`${group}.state`, { cleanup: 'compact' })).json();
  const snapshots = (await store.stream(`${group}.snapshot`, { cleanup: 'compact' })).json();

  async function newest(stream) {
    for await (const { value } of stream.read({ reverse: true })) return value;
  }

  /** Term and vote are durable before any message that depends on them is sent. */
  const saveHardState = (state) => hardState.append(state, { key: 'state' });
  const loadHardState = async () => (await newest(hardState)) ?? { term: 0, votedFor: null };

  /** The index and term of the last entry that the snapshot replaces. */
  let snapshot = (await newest(snapshots)) ?? { index: 0, term: 0, base: 0 };
  let log = await store.stream(`${group}.log.${snapshot.base}`);

  const offsetOf = (index) => index - 1 - snapshot.base;

  async function entryAt(index) {
    const record = index > snapshot.index ? await log.get(offsetOf(index)) : undefined;
    return record === undefined ? undefined : JSON.parse(String(record.value));
  }

  async function termAt(index) {
    return index === snapshot.index ? snapshot.term : (await entryAt(index))?.term;
  }

  /** Handles AppendEntries from the current leader. Returns true once the entries are durable. */
  async function appendEntries(previousIndex, previousTerm, entries) {
    // Entries in the snapshot are committed, so they match the leader's.
    if (previousIndex >= snapshot.index && (await termAt(previousIndex)) !== previousTerm) return false;
    for (const [position, entry] of entries.entries()) {
      const index = previousIndex + 1 + position;
      if (index <= snapshot.index) continue;
      const held = await entryAt(index);
      if (held?.term === entry.term) continue; // a retransmission
      // The truncation removes this entry and all later ones.
      if (held !== undefined) await log.truncate({ after: offsetOf(index) - 1 });
      const values = entries.slice(position).map(({ term, command }) => JSON.stringify({ term, command }));
      await log.appendMany(values, { expectedOffset: offsetOf(index) });
      break;
    }
    return true;
  }

  /** Call it once a snapshot of the state machine is durable: the node's own, or one from InstallSnapshot. */
  async function saveSnapshot(index, term) {
    if (index <= snapshot.index) return;
    const continuesLog = (await termAt(index)) === term;
    const saved = { index, term, base: continuesLog ? snapshot.base : index };
    await snapshots.append(saved, { key: 'snapshot' });
    snapshot = saved;
    if (continuesLog) return log.trim(offsetOf(index + 1)); // the first offset to keep
    // A stream's next offset cannot be advanced, so a new stream replaces the log.
    const replaced = log.name;
    log = await store.stream(`${group}.log.${snapshot.base}`);
    await store.deleteStream(replaced);
  }

  return { appendEntries, saveSnapshot, entryAt, saveHardState, loadHardState, snapshotIndex: () => snapshot.index };
}
