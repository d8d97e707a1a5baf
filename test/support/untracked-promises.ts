/**
 * Loaded before the test files of a process. node:test follows every promise with an async hook, to know which test an
 * uncaught error belongs to, and that makes each `await` many times slower. Here promises are not followed, and an
 * uncaught error fails the test that started last. The function of a suite must declare its tests before any `await`.
 */
import { type AsyncResource, createHook, executionAsyncResource } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';

const original = { ...promiseHooks };
promiseHooks.createHook = () => () => undefined;

const tests = new Set<number>();
let latest: AsyncResource | undefined;

createHook({
  init: (id, type) => {
    if (type === 'Test') tests.add(id);
  },
  before: (id) => {
    if (!tests.has(id)) return;
    latest = executionAsyncResource() as AsyncResource;
    // The hook of node:test is in place by now. One that a test enables gets to see promises.
    Object.assign(promiseHooks, original);
  },
}).enable();

const events: { emit(name: string, ...values: unknown[]): unknown } = process;
const emit = events.emit.bind(events);
events.emit = (name, ...values: unknown[]): unknown =>
  latest !== undefined && (name === 'uncaughtException' || name === 'unhandledRejection')
    ? latest.runInAsyncScope(() => emit(name, ...values))
    : emit(name, ...values);
