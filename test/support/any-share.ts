/** Shares of a whole, all over its length. */
import * as fc from 'fast-check';

const STEPS = 1_000;

/** Not `fc.double`: it draws by exponent, so that of its numbers from 0 to 1 one in 200 lies between 0.01 and 0.99. */
export function anyShare(min = 0, max = 1): fc.Arbitrary<number> {
  return fc.integer({ min: 0, max: STEPS }).map((step) => min + (step / STEPS) * (max - min));
}
