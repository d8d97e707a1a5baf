import { StagedRecords } from '../../src/append/staged-records.ts';
import { StagingArena } from '../../src/append/staging-arena.ts';
import type { RecordInput } from '../../src/record/record-input.ts';

export function stagedOf(records: readonly RecordInput[], arena = new StagingArena(0)): StagedRecords {
  const staged = new StagedRecords(arena);
  for (const record of records) staged.push(record);
  return staged;
}
