/** Options that have no effect stay accepted for the scripts that pass them, and get a warning. */
import { warn } from './output.ts';

/** `reason` follows "is ignored". */
export function warnIgnored(flag: string, reason: string, json: true | undefined): void {
  warn(`${flag} is ignored ${reason}`, json === true);
}
