/**
 * Makes a checkout ready to run, from nothing but Node and npm: installs the locked dependencies and builds, each only
 * if it is missing or stale. Takes a fraction of a second when there is nothing to do.
 */
import { ensureBuilt } from './build.mjs';
import { ensureDependencies } from './dependencies.mjs';

/** Ends the process with a message instead of a stack: what fails here fails for reasons outside this script. */
export async function prepare() {
  try {
    await ensureDependencies();
    await ensureBuilt();
  } catch (error) {
    console.error(`millrace: ${error.message}`);
    process.exit(1);
  }
}

if (import.meta.main) await prepare();
