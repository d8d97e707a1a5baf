/** The sum of the records that are only in the WAL. */
export function unflushedTotal(byStream: ReadonlyMap<string, number>): number {
  return [...byStream.values()].reduce((sum, records) => sum + records, 0);
}
