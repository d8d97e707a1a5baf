/** Runs one of librdkafka's tests against a listener and a store of its own. */
import { spawn } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { inspect, stripVTControlCharacters } from 'node:util';
import { open } from '../../../src/index.ts';
import { serveKafka } from '../../../src/products/kafka/index.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import type { Case } from './cases.ts';
import type { Run } from './verdict.ts';

/** The broker that the tests are written for. */
const BROKER = { defaultPartitions: 4, initialRebalanceDelay: 3_000 };
/** The tests choose their parts and expectations by it. With the default, 2.4, they leave out many. */
const KAFKA_VERSION = '3.9.0';
const TIMEOUT = 10 * 60_000;

/** `root` is librdkafka's tree. The test's output and the listener's errors stay in `logPath`. */
export async function runCase(root: string, { test, filter }: Case, logPath: string): Promise<Run> {
  const directory = temporaryDirectory();
  const log = openSync(logPath, 'w');
  const store = await open(join(directory.path, 'store'));
  const onError = (error: unknown): void => void writeSync(log, `listener: ${inspect(error)}\n`);
  const broker = await serveKafka(store, { ...BROKER, port: 0, onError });
  let connections = 0;
  const count = (message: unknown): void => {
    if (broker.address.endsWith(`:${(message as { socket: Socket }).socket.localPort}`)) connections++;
  };
  subscribe('net.server.socket', count);
  try {
    writeFileSync(join(directory.path, 'test.conf'), `bootstrap.servers=${broker.address}\n`);
    // -L leaves out the tests that need no broker, and -E those that emulate a network.
    const runner = spawn(join(root, 'tests', 'test-runner'), ['-p1', '-L', '-E', '-S'], {
      cwd: directory.path,
      env: {
        LD_LIBRARY_PATH: `${join(root, 'src')}:${join(root, 'src-cpp')}`,
        TEST_KAFKA_VERSION: KAFKA_VERSION,
        TEST_DEBUG: process.env['TEST_DEBUG'],
        TESTS: test,
        SUBTESTS: filter,
      },
      stdio: ['ignore', log, log],
      timeout: TIMEOUT,
      killSignal: 'SIGKILL',
    });
    const [code] = (await once(runner, 'exit')) as [number | null];
    return { code, output: stripVTControlCharacters(readFileSync(logPath, 'utf8')), connections };
  } finally {
    unsubscribe('net.server.socket', count);
    await broker.close();
    await store.close();
    closeSync(log);
    directory.remove();
  }
}
