/** Appends and reads of a shared store, beside a plain INSERT into the same PostgreSQL. */
import { benchmark, type Command } from '../benchmark.ts';
import { checkout, count, listOf, toggle } from '../options.ts';
import { print, say } from '../output.ts';
import { DURABLE_SETTINGS, keepPostgresIn, withPostgres } from '../postgres.ts';
import { millraceVersion } from '../provenance.ts';
import { measure } from './measure.ts';
import { sharedText } from './output.ts';

export const command: Command = benchmark({
  about: `Compares conditional appends to a shared store with a plain durable INSERT, and times a read of recent events.
Starts its own PostgreSQL, with fsync on, and a mock bucket. Compaction runs with its defaults.`,
  place: 'temporary',
  flags: {
    rounds: count('rounds, in each of which every case runs once', 3, 1),
    seconds: count('measured time of a case', 5, 1),
    warmUp: count('seconds before that', 3, 1),
    writers: listOf(count('writers in one process, each with its own stream or, for INSERT, connection', '1,64', 1)),
    inline: toggle('only inline commits and INSERT, and no reads'),
    against: checkout('also run the inline commits of the build in this checkout; its targets are for release 0.6.0'),
  },
  async run({ rounds, seconds, warmUp, writers, inline, against }, { dir }) {
    const plan = { rounds, duration: 1_000 * seconds, warmUp: 1_000 * warmUp, writers, inline, against };
    keepPostgresIn(dir);
    const measured = await withPostgres(DURABLE_SETTINGS, async (server) => {
      const [row] = await server.query<{ server_version: string }>('SHOW server_version');
      const other = against === undefined ? '' : `, other build ${millraceVersion(against)}`;
      const versions = `${millraceVersion()}${other}, PostgreSQL ${row?.server_version ?? ''}`;
      const results = await measure(server, plan, say);
      print(`${versions}\n\n${sharedText(results)}`);
      return { versions, plan, ...results };
    });
    if (measured === undefined) throw new Error('nothing was measured');
    return measured;
  },
});
