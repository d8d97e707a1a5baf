/** A refusal counts as immediate when the client reports the listener's error instead of its own timeout. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { startKafka } from '../../support/kafka.ts';
import { python, whyNoKafkaClients } from './programs.ts';

const HEADERS = [['trace', '7']];

function scenariosOf(script: string): (title: string, scenario: string, expected: unknown) => void {
  return (title, scenario, expected) => {
    test(title, async (t) => {
      const { broker } = await startKafka(t, { defaultPartitions: 4 });
      assert.deepEqual(await python(t, script, scenario, broker.address), expected);
    });
  };
}

describe('confluent-kafka', { skip: whyNoKafkaClients(), concurrency: 3 }, () => {
  const check = scenariosOf('confluent_scenarios.py');
  check('a cooperative member gives up only the partitions that move', 'cooperative', {
    shared: [0, 1, 2, 3],
    revoked: 2,
  });
  check('a static member returns without a rebalance, and is fenced by its twin', 'static', {
    kept: true,
    revoked: 0,
    fenced: true,
  });
  check('a group reads and commits what an idempotent producer sent', 'round_trip', {
    offsets: [0, 0, 0, 0],
    records: [0, 1, 2, 3].map((partition) => [`job ${partition}`, 'key', 1234, HEADERS]),
    committed: [1, 1, 1, 1],
    group: ['workers', 'Stable', 1],
  });
  check('administers topics', 'administration', {
    create: [null, '60000'],
    again: 'TOPIC_ALREADY_EXISTS',
    unknownConfig: 'INVALID_CONFIG',
    grow: [null, { orders: 3 }],
    shrink: 'INVALID_PARTITIONS',
    alter: [null, '5000'],
    delete: [null, {}],
  });
  check('transactions fail at once', 'transaction', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', fatal: true });
  check(
    'message format 0 fails at once',
    'old_formats',
    Array(2).fill(Array(4).fill('UNSUPPORTED_FOR_MESSAGE_FORMAT')),
  );
});

describe('kafka-python', { skip: whyNoKafkaClients(), concurrency: 3 }, () => {
  const check = scenariosOf('kafka_python_scenarios.py');
  check('a new member resumes from the commit of the last', 'round_trip', {
    offsets: [0, 1],
    records: [
      ['x'.repeat(200), 'key', 1000, HEADERS],
      [null, 'key', 2000, HEADERS],
    ],
    byTime: [1, 2000],
  });
  check('administers topics and groups', 'administration', {
    configs: [['cleanup.policy', 'compact']],
    groups: [['workers', 'consumer']],
    group: ['Stable', [[['jobs', [0, 1]]]]],
    committed: [
      [
        ['jobs', 0],
        [0, 'note'],
      ],
    ],
    deleteBusy: 'NonEmptyGroupError',
    deleteEmpty: 'NoError',
    left: [],
  });
  check(
    'message formats 0 and 1 fail at once',
    'old_formats',
    Array(2).fill(['UnsupportedForMessageFormatError', false]),
  );
});
