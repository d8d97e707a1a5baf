/**
 * Loaded before each test file: properties use the seed of the run, and their arrays and strings reach `maxLength`.
 * By default fast-check stops at about ten elements, and such short histories miss many faults.
 */
import * as fc from 'fast-check';
import { SEED } from './seed.ts';

fc.configureGlobal({ seed: SEED, defaultSizeToMaxWhenMaxSpecified: true });
