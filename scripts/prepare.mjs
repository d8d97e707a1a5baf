/**
 * Makes a checkout ready to run, from nothing but Node and npm: installs the locked dependencies and builds, each only
 * if it is missing or stale. Takes a fraction of a second when there is nothing to do.
 */
import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { ensureBuilt } from './build.mjs';
import { ensureDependencies } from './dependencies.mjs';

/** Ends the process with a message instead of a stack: what fails here fails for reasons outside this script. */
export async function prepare() {
  try {
    checkNode();
    await ensureDependencies();
    await ensureBuilt();
  } catch (error) {
    console.error(`millrace: ${error.message}`);
    process.exit(1);
  }
}

function checkNode() {
  const { engines } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));
  const oldest = engines.node.slice('>='.length);
  if (process.versions.node.localeCompare(oldest, 'en', { numeric: true }) < 0)
    throw new Error(`Node ${oldest} or later is required, but this is ${process.version}`);
}

// Not `import.meta.main`: an older Node must get to its message.
if (import.meta.url === pathToFileURL(process.argv[1]).href) await prepare();
