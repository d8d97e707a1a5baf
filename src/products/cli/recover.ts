/** `millrace recover`: moves what a crash left in the write-ahead log into segments, where every command reads it. */
import type { Command } from 'commander';
import { parseDirectory } from '../command/addresses.ts';
import { openExisting } from '../command/open-existing.ts';
import { objectsGiven } from '../command/open-place.ts';
import { counted } from '../command/text.ts';
import type { RecoveryReport, Store } from '../../index.ts';
import { print, printJson } from './output.ts';
import { objectsOption } from './place.ts';
import { Subcommand } from './subcommand.ts';
import type { StoreOptions } from './store-access.ts';

interface RecoverOptions extends StoreOptions {
  readonly salvage?: true;
}

export function recoverCommand(): Command {
  return new Subcommand('recover')
    .summary('replay the write-ahead log after a crash')
    .description(
      'Opens the store for writing, flushes the records that are only in the write-ahead log to segments, and ' +
        'reports them. Requires exclusive access to the store.',
    )
    .argument('<dir>', 'directory of the store', parseDirectory)
    .option('--salvage', 'skip corrupt parts of the write-ahead log, and lose their acknowledged records')
    .addOption(objectsOption())
    .option('--json', 'print a JSON object')
    .examples('millrace recover ./data', 'millrace recover ./data --salvage --json')
    .action(recover);
}

async function recover(dir: string, { salvage, objects, json }: RecoverOptions): Promise<void> {
  const store = await openExisting({
    dir,
    salvage: salvage === true,
    // Recovery may flush records that are past a deletion deadline, which closing then erases.
    ...(salvage === true ? { compaction: false } : {}),
    ...(await objectsGiven(objects)),
  });
  const { report, names } = await flushRecovered(store).finally(() => store.close());
  const named = <Loss extends { streamId: number }>({ streamId, ...loss }: Loss) => ({
    stream: names.get(streamId) ?? `stream ${streamId}`,
    ...loss,
  });
  const lost = (report?.lost ?? []).map(named);
  const lostTruncations = (report?.lostTruncations ?? []).map(({ streamId, nextOffset }) =>
    named({ streamId, nextOffset }),
  );
  const found = { records: report?.records ?? 0, blocks: report?.blocks ?? 0, damages: report?.damages.length ?? 0 };
  if (json === true) return printJson({ ...found, lost, lostTruncations });
  await print(
    found.records === 0
      ? 'nothing to recover: no record was in the log only\n'
      : `${counted(found.records, 'record')} recovered from ${counted(found.blocks, 'block')} of the log\n`,
  );
  if (found.damages > 0) await print(`${counted(found.damages, 'corrupt range')} of the log skipped\n`);
  for (const { stream, firstOffset, nextOffset } of lost) {
    await print(`lost: ${stream}: offsets ${firstOffset} to ${nextOffset - 1}\n`);
  }
  for (const { stream, nextOffset } of lostTruncations) {
    await print(
      `lost: ${stream}: a truncation; the stream continues at offset ${nextOffset}, and the records just before ` +
        'it may be ones that were truncated\n',
    );
  }
}

/** `names` are those of the streams in which a salvage has lost records or a truncation. */
async function flushRecovered(
  store: Store,
): Promise<{ report?: RecoveryReport | undefined; names: ReadonlyMap<number, string> }> {
  const report = store.stats().recovery;
  const losses = [...(report?.lost ?? []), ...(report?.lostTruncations ?? [])];
  const names = await store.streamNames([...new Set(losses.map(({ streamId }) => streamId))]);
  await store.flush();
  return { report, names };
}
