/** Campaigns have a short form for the merge gate, and a long one that `MILLRACE_LONG=1` selects. */
const IS_LONG = process.env['MILLRACE_LONG'] === '1';

/** For how far a search goes. The load that a regression test needs to show its fault has only one form. */
export function shortOrLong<T>(short: T, long: T): T {
  return IS_LONG ? long : short;
}

/** The `skip` of a slow test that checks a benchmark or a test tool, and not the product. */
export const ONLY_IF_LONG: string | false = !IS_LONG && 'runs with MILLRACE_LONG=1';
