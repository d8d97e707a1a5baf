export { checkRange as warnOfRange } from './range-checks.ts';
