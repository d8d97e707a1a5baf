/** The seed that the compiled tests will use. `node scripts/seed.mjs` prints it. */
import { pathToFileURL } from 'node:url';

/** Needs a build. Ends the process with a message when `MILLRACE_SEED` is invalid. */
export async function testSeed() {
  try {
    return (await import('../dist/test/support/seed.js')).SEED;
  } catch (error) {
    console.error(`millrace: ${error.message}`);
    process.exit(2);
  }
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) console.log(String(await testSeed()));
