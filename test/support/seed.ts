/** The seed of generated test cases: fixed, unless `MILLRACE_SEED` overrides it. */
const SEED_DEFAULT = 1;
const SEED_MIN = -(2 ** 31);
const SEED_MAX = 2 ** 32 - 1;

/** Accepts negative numbers because fast-check reports its seeds as signed 32-bit integers. */
export function parseSeed(text: string | undefined): number {
  if (text === undefined || text === '') return SEED_DEFAULT;
  const seed = Number(text);
  if (/^-?\d+$/.test(text) && seed >= SEED_MIN && seed <= SEED_MAX) return seed >>> 0;
  throw new Error(`MILLRACE_SEED must be a 32-bit integer, not ${JSON.stringify(text)}`);
}

export const SEED: number = parseSeed(process.env['MILLRACE_SEED']);
