/** Runs the contract suites on the two example backends: `node --test backend-contracts.js`. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { coordinatorContract, objectStoreContract, openMemoryCoordinator } from 'millrace/testing';
import { files } from './file-store.js';
import { reportSlowCalls } from './slow-calls.js';

objectStoreContract('files', async () => {
  const root = await mkdtemp(join(tmpdir(), 'objects-'));
  const store = await files(root).open();
  return { store, dispose: () => store.close().then(() => rm(root, { recursive: true })) };
});

function wrapped({ coordinator, reopen, dispose }) {
  return { coordinator: reportSlowCalls(coordinator), reopen: () => reopen().then(wrapped), dispose };
}

coordinatorContract('slow calls', async (clock, times) => wrapped(await openMemoryCoordinator(clock, times)));
