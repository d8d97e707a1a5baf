/** The address-space limit of this process (`RLIMIT_AS`), as Linux reports it. */
import { readFileSync } from 'node:fs';
import { KIB, MIB } from '../limits/limits.ts';
import { nodeFlag } from './node-options.ts';

/** What a store's threads reserve for WebAssembly, with room for merges and reads. */
const STORE_BYTES: number = 160 * 1024 * MIB;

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

/** Whether there is room for a small WebAssembly memory that a store can do without. */
export function hasSpareAddressSpace(): boolean {
  const space = limitedAddressSpace();
  if (space === undefined || space.limitBytes - space.usedBytes >= STORE_BYTES) return true;
  // With this flag, a WebAssembly memory reserves only its maximum, in place of 10 GiB.
  return nodeFlag('disable-wasm-trap-handler') === true;
}
