/** Failed allocations as coded errors. The usual cause is an address-space limit, not a lack of physical memory. */
import { limitedAddressSpace } from '../base/address-space.ts';
import { isError } from '../base/any-error.ts';
import { MIB } from '../limits/limits.ts';
import { type ErrorDetails, isMillraceError, MillraceError } from './millrace-error.ts';

const CODE = 'ERR_MILLRACE_OUT_OF_MEMORY';
/** V8 gives these errors no code. */
const ALLOCATION_FAILED = /^WebAssembly\..*(Out of memory|could not allocate|Unable to grow)|^Array buffer allocation/;

export function outOfMemory(what: string, cause?: unknown): MillraceError {
  const space = limitedAddressSpace();
  const reason =
    space === undefined
      ? 'the process is out of memory or address space (ulimit -v)'
      : `the address space is limited to ${Math.round(space.limitBytes / MIB)} MiB (ulimit -v, LimitAS)`;
  const message =
    `cannot allocate ${what}: ${reason}. Raise the limit, or make sure that Node runs with ` +
    '--disable-wasm-trap-handler: without it, each WebAssembly memory reserves up to 10 GiB';
  return new MillraceError(CODE, message, { details: { ...space }, cause });
}

/** The coded error for a thread or child process that the system refused; `undefined` for anything else. */
export function asThreadRefused(cause: unknown): MillraceError | undefined {
  if (!isError(cause)) return undefined;
  const { code, syscall } = cause as NodeJS.ErrnoException;
  const isStart = code === 'ERR_WORKER_INIT_FAILED' || syscall?.startsWith('spawn') === true;
  if (!isStart || !cause.message.includes('EAGAIN')) return undefined;
  const message =
    'cannot start a thread or process (EAGAIN): raise the limit on their number (ulimit -u, TasksMax, or the ' +
    "container's pids limit), or free memory; open the store again if it rejects appends";
  return new MillraceError(CODE, message, { details: { reason: 'thread limit' }, cause });
}

/** The coded error for a failed allocation, including one that ended a worker; `undefined` for anything else. */
export function asOutOfMemory(error: unknown): MillraceError | undefined {
  if (isMillraceError(error, CODE)) return error;
  if (!isError(error)) return undefined;
  // An uncaught error leaves its thread with its properties, but without its class.
  const { code, details = {} } = error as { readonly code?: string; readonly details?: ErrorDetails };
  if (code === CODE) return new MillraceError(CODE, error.message, { details, cause: error.cause });
  // Node ends a worker that cannot reserve a WebAssembly memory, and blames its heap.
  const isWorkerRefused = code === 'ERR_WORKER_OUT_OF_MEMORY' && limitedAddressSpace() !== undefined;
  return isWorkerRefused || ALLOCATION_FAILED.test(error.message)
    ? outOfMemory('memory', error)
    : asThreadRefused(error);
}
