/**
 * A process that runs commands one after another, each as `src/products/cli/main.ts` would: for tests of what many
 * commands say, which would spend most of their time on starting processes. Asked and answered by messages.
 */
import { Readable } from 'node:stream';
import { reportFailure } from '../../src/products/cli/failure.ts';
import { commandOf, run } from '../../src/products/cli/program.ts';
import type { CliRequest, CliResult } from './cli-process.ts';

/** What one read of a pipe gives at most. */
const PIPE_BYTES = 65_536;

async function runCaptured({ args, input }: CliRequest): Promise<CliResult> {
  const stdin = Readable.from(chunksOf(Buffer.from(input)));
  Object.defineProperty(process, 'stdin', { value: stdin, configurable: true });
  const [stdout, stderr] = [capture(process.stdout), capture(process.stderr)];
  process.exitCode = 0;
  try {
    await run(args);
  } catch (error) {
    process.exitCode = reportFailure(error, args.includes('--json'), commandOf(args));
  }
  return { code: process.exitCode, stdout: stdout.text(), stderr: stderr.text() };
}

function* chunksOf(input: Buffer): Generator<Buffer> {
  for (let start = 0; start < input.length; start += PIPE_BYTES) yield input.subarray(start, start + PIPE_BYTES);
}

/** Keeps what is written from now on, until it is asked for. */
function capture(stream: NodeJS.WriteStream): { text(): string } {
  const write = stream.write.bind(stream);
  const pieces: Buffer[] = [];
  stream.write = (piece: string | Uint8Array, ...rest: unknown[]): boolean => {
    pieces.push(Buffer.from(piece as string));
    const done = rest.at(-1);
    if (typeof done === 'function') queueMicrotask(() => (done as () => void)());
    return true;
  };
  return {
    text: () => {
      stream.write = write;
      return Buffer.concat(pieces).toString();
    },
  };
}

let last = Promise.resolve();
process.on('message', (request: CliRequest) => {
  last = last.then(async () => {
    process.send?.(await runCaptured(request));
  });
});
