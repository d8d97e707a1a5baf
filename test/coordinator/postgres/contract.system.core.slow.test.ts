import assert from 'node:assert/strict';
import { after, before, describe, mock, test } from 'node:test';
import * as fc from 'fast-check';
import { KnownStreams } from '../../../src/backends/postgres/known-streams.ts';
import { Session } from '../../../src/backends/postgres/session.ts';
import { coordinatorContract } from '../../../src/testing/coordinator-contract.ts';
import { shortOrLong } from '../../support/length.ts';
import { overtakenContract } from '../../support/overtaken-contract.ts';
import { openForContract } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { beyondContract } from '../beyond-contract.ts';
import { streamFilters } from '../stream-filters.ts';

/** A step of a history takes a hundred times longer here than in memory. */
const HISTORIES = shortOrLong(2, 6);

/** Lets the rest of a property's runs pass unseen; whoever has failed once goes on, so as to find a smaller failure. */
const firstRuns: fc.UniversalPlugin = () => {
  let begun = 0;
  let hasFailed = false;
  return {
    decorateRun: (run) => async (value) => {
      begun += 1;
      if (begun > HISTORIES && !hasFailed) return null;
      const failure = await run(value);
      hasFailed ||= failure !== null;
      return failure;
    },
  };
};
fc.installGlobalPlugin(firstRuns);

const postgres = findPostgres();

if ('missing' in postgres) {
  test('the contract against PostgreSQL', { skip: postgres.missing });
} else {
  describe('on a real server', () => {
    let server: PostgresServer;
    before(async () => {
      server = await PostgresServer.start(postgres.bin);
    });
    after(() => server.stop());
    for (const isGuessed of [true, false]) {
      describe(isGuessed ? 'with commits judged from memory' : 'with commits that load their rows', () => {
        let guesses: { callCount(): number };
        before(() => {
          mock.method(KnownStreams.prototype, 'trusts', () => isGuessed);
          guesses = mock.method(Session.prototype, 'sendAhead').mock;
        });
        after(() => {
          assert.equal(guesses.callCount() > 0, isGuessed);
          mock.restoreAll();
        });
        coordinatorContract('PostgreSQL', (clock, times) => openForContract(server, clock, times));
        beyondContract((clock, times) => openForContract(server, clock, times));
      });
    }
    streamFilters((clock, times) => openForContract(server, clock, times));
    overtakenContract('PostgreSQL', (clock, times) => openForContract(server, clock, times));
  });
}
