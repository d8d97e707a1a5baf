/** How tests start programs of their own that open stores. */

/** Node's options that give a child the workers of this process. Those of mutation tests are not the published ones. */
export const SAME_WORKERS: readonly string[] = process.execArgv.filter((arg) => arg.endsWith('published-workers.ts'));
