/** The address-space limit of this process (`RLIMIT_AS`), as Linux reports it. */
import { readFileSync } from 'node:fs';
import { KIB } from '../limits/limits.ts';

export interface AddressSpace {
  readonly limitBytes: number;
  readonly usedBytes: number;
}

/** `undefined` if there is no limit, or the system does not report one. */
export function limitedAddressSpace(): AddressSpace | undefined {
  try {
    const limit = /^Max address space +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'));
    const used = limit && /^VmSize:\s+(\d+) kB/m.exec(readFileSync('/proc/self/status', 'latin1'));
    return limit && used ? { limitBytes: Number(limit[1]), usedBytes: Number(used[1]) * KIB } : undefined;
  } catch {
    return undefined;
  }
}
