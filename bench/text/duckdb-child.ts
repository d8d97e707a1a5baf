/** Usage: DATABASE SQL. Runs the statements in DuckDB, and prints the rows of the last. */
import { dirname } from 'node:path';
import { queryDuckDb } from '../../test/support/duckdb.ts';

const [database = '', sql = ''] = process.argv.slice(2);
process.stdout.write(`${(await queryDuckDb(dirname(database), sql, database)).join('\n')}\n`);
