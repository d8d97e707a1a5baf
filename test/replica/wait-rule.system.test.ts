/** What each event means for edits that wait for a replica's target. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type WaitState, type WaitStep, waitStep } from '../../src/backup/replica/wait-rule.ts';

const RESTART: WaitState = {
  isAsked: true,
  hasOpened: false,
  isNewcomer: false,
  isSuccessor: false,
  claimTimeout: undefined,
  isDown: false,
  isAnswering: false,
};
const EVENTS = ['asked', 'answer', 'failure', 'denial', 'timeout', 'closing'] as const;
const NEVER = Infinity;
const newcomer = { isNewcomer: true };
const successor = { isNewcomer: true, isSuccessor: true };
const writer = { hasOpened: true };
const down = { isDown: true };
const answering = { isAnswering: true };

/** How a state differs from a plain restart, and the step for each of `EVENTS`. */
const TABLE: [Partial<WaitState>, ...WaitStep[]][] = [
  [{}, 5_000, 5_000, 'nothing', 'nothing', 'goOn', 'nothing'],
  [down, 0, 'nothing', 'goOn', 'goOn', 'goOn', 'nothing'],
  [{ isSuccessor: true }, 5_000, 5_000, 'nothing', 'nothing', 'goOn', 'nothing'],

  [{ claimTimeout: 0 }, 0, 0, 'goOn', 'goOn', 'goOn', 'nothing'],
  [{ claimTimeout: 5_000 }, 5_000, 5_000, 'nothing', 'nothing', 'goOn', 'nothing'],
  [{ claimTimeout: 5_000, ...down }, 5_000, 'nothing', 'nothing', 'nothing', 'goOn', 'nothing'],
  [{ claimTimeout: 5_001 }, 5_001, 5_001, 'nothing', 'nothing', 'goOn', 'refuse'],
  [{ claimTimeout: 5_001, ...answering }, 5_001, 5_001, 'nothing', 'nothing', 'goOn', 'nothing'],
  [{ claimTimeout: 5_001, ...answering, ...down }, 5_001, 'nothing', 'nothing', 'nothing', 'goOn', 'refuse'],
  [{ claimTimeout: NEVER }, NEVER, NEVER, 'nothing', 'refuse', 'nothing', 'refuse'],
  [{ claimTimeout: NEVER, ...down }, NEVER, 'nothing', 'nothing', 'refuse', 'nothing', 'refuse'],

  [newcomer, NEVER, NEVER, 'nothing', 'refuse', 'nothing', 'refuse'],
  [{ ...newcomer, ...answering }, NEVER, NEVER, 'nothing', 'refuse', 'nothing', 'nothing'],
  [{ ...newcomer, ...down }, NEVER, 'nothing', 'nothing', 'refuse', 'nothing', 'refuse'],
  [{ ...newcomer, claimTimeout: 0 }, NEVER, NEVER, 'nothing', 'refuse', 'nothing', 'refuse'],

  [successor, 5_000, 5_000, 'nothing', 'nothing', 'goOn', 'nothing'],
  [{ ...successor, ...down }, 0, 'nothing', 'goOn', 'goOn', 'goOn', 'nothing'],
  [{ ...successor, claimTimeout: NEVER }, NEVER, NEVER, 'nothing', 'refuse', 'nothing', 'refuse'],

  [writer, 5_000, 'nothing', 'nothing', 'nothing', 'goOn', 'goOn'],
  [{ ...writer, ...down }, 0, 'nothing', 'goOn', 'goOn', 'goOn', 'goOn'],
  [{ ...writer, ...newcomer, claimTimeout: NEVER }, 5_000, 'nothing', 'nothing', 'nothing', 'goOn', 'goOn'],
];

function stepsOf(changes: Partial<WaitState>) {
  return EVENTS.map((event) => waitStep({ ...RESTART, ...changes }, event));
}

test('each event takes the step in the table', () => {
  for (const [changes, ...steps] of TABLE) assert.deepEqual([changes, ...stepsOf(changes)], [changes, ...steps]);
});

test('no event has an effect while no edit waits', () => {
  for (const [changes] of TABLE) {
    assert.deepEqual(new Set(stepsOf({ ...changes, isAsked: false })), new Set(['nothing']));
  }
});
