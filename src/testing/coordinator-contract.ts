/** What every coordinator must do, wherever it keeps its state. */
import assert from 'node:assert/strict';
import { ManualClock } from '../base/clock.ts';
import { batches } from './coordinator/batches.ts';
import {
  BENCH_START,
  BENCH_TIMES,
  type Bench,
  type OpenCoordinator,
  type OpenedCoordinator,
} from './coordinator/bench.ts';
import { deletion } from './coordinator/deletion.ts';
import { histories } from './coordinator/history.ts';
import { jobs } from './coordinator/jobs.ts';
import { objects } from './coordinator/objects.ts';
import { references } from './coordinator/references.ts';
import { retention } from './coordinator/retention.ts';
import { runs } from './coordinator/runs.ts';
import { steps } from './coordinator/steps.ts';
import { metadata, streams } from './coordinator/streams.ts';
import { tracking } from './coordinator/tracking.ts';
import { truncation } from './coordinator/truncation.ts';
import { nodeTest, type TestFunctions } from './test-functions.ts';

/** Declares the tests that every coordinator passes, with node:test or the functions of another runner. */
export function coordinatorContract(name: string, open: OpenCoordinator, functions: TestFunctions = nodeTest): void {
  const { describe, beforeEach, afterEach } = functions;
  describe(`coordinator contract: ${name}`, () => {
    let clock: ManualClock;
    let opened: OpenedCoordinator;
    const bench: Bench = {
      test: (title, body) =>
        void functions.test(title, async () => {
          await body();
          assert.deepEqual(await opened.coordinator.verify(), []);
        }),
      clock: standIn(() => clock),
      coordinator: standIn(() => opened.coordinator),
      reopen: async () => void (opened = await opened.reopen()),
    };
    beforeEach(async () => {
      clock = new ManualClock(BENCH_START);
      opened = await open(clock, BENCH_TIMES);
    });
    afterEach(() => opened.dispose());

    describe('streams', () => streams(bench));
    describe('metadata', () => metadata(bench));
    describe('objects', () => objects(bench));
    describe('runs', () => runs(bench));
    describe('tracking', () => tracking(bench));
    describe('references', () => references(bench));
    describe('batches', () => batches(bench));
    describe('trims of retention', () => retention(bench));
    describe('truncation', () => truncation(bench));
    describe('jobs', () => jobs(bench));
    describe('steps', () => steps(bench));
    describe('deletion', () => deletion(bench));
    describe('histories', () => histories(open, functions));
  });
}

/** Passes each call on to the object that `current` returns at that moment. */
function standIn<Target extends object>(current: () => Target): Target {
  return new Proxy({} as Target, {
    get: (_, name) => {
      const member: unknown = Reflect.get(current(), name);
      return typeof member === 'function' ? (member.bind(current()) as unknown) : member;
    },
  });
}
