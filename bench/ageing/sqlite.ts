/** SQLite with a unique index on stream and sequence number, and one commit per round. */
import { openDatabase } from '../peers/adapters/better-sqlite3.ts';
import { loadPackage } from '../peers/packages.ts';
import type { Engine, Reading, Scenario } from './scenario.ts';

export function sqliteEngine({ dir }: Scenario): Engine {
  loadPackage('better-sqlite3');
  return {
    async writer() {
      const database = openDatabase(dir);
      const insert = database.prepare('INSERT INTO records (stream, sequence, value) VALUES (?, ?, ?)');
      const commit = database.transaction((readings: Iterable<Reading>) => {
        for (const { stream, sequence, value } of readings) insert.run(stream, sequence, value);
      });
      return {
        round: async (readings) => commit(readings),
        // Its commits run the checkpoints.
        isBusy: () => false,
        async close() {
          database.close();
          return {};
        },
      };
    },
    async reader() {
      const database = openDatabase(dir);
      const select = database.prepare('SELECT sequence, value FROM records WHERE stream = ? ORDER BY sequence');
      return {
        async read(stream) {
          let bytes = 0;
          for (const { value } of select.iterate(stream)) bytes += value.length;
          return bytes;
        },
        close: async () => database.close(),
      };
    },
  };
}
