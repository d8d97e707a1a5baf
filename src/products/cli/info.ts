/** `millrace info`: what takes a store's disk, or one stream in detail. */
import type { Command } from 'commander';
import { bytes, type Cell, count, counted, pairs, ratio, table, time } from '../command/text.ts';
import type { StreamInfo } from '../../index.ts';
import { parseStreamName } from './arguments.ts';
import { describeCompaction } from './compaction-options.ts';
import { print, printJson } from './output.ts';
import { existingStream, type StoreOptions } from './store-access.ts';
import { accessStore, storeCommand, type StoreLocation } from './store-command.ts';
import { describeConfig } from './stream-settings.ts';

export function infoCommand(): Command {
  return storeCommand('info')
    .summary('show what takes the disk, or describe a stream')
    .description(
      'Without a stream, shows the bytes of the segments, the WAL and the other files, and the largest streams. ' +
        'With one, shows its contents, settings and metadata, and the compaction options that the store remembers. ' +
        'Stored bytes are those of flushed records.',
    )
    .argument('[stream]', 'name of the stream', parseStreamName)
    .option('--json', 'print a JSON object')
    .examples(
      'millrace info ./data',
      'millrace info ./data orders',
      'millrace info http://127.0.0.1:6455 orders --json | jq .nextOffset',
    )
    .action((store: StoreLocation, stream: string | undefined, options: StoreOptions) =>
      stream === undefined ? storeInfo(store, options) : info(store, stream, options),
    );
}

async function storeInfo(location: StoreLocation, options: StoreOptions): Promise<void> {
  await using store = await accessStore(location, 'read', options);
  const usage = await store.diskUsage();
  const largestStreams = await store.largestStreams();
  if (options.json === true) {
    await printJson({ ...usage, largestStreams });
    return;
  }
  const sizes: [string, number | undefined][] = [
    ['segments', usage.segmentBytes],
    ['  of which live', usage.liveBytes],
    ['awaiting deletion', usage.obsoleteBytes],
    ['WAL', usage.walBytes],
    ['manifest', usage.manifestBytes],
    ['reserve and other files', usage.otherBytes],
    ['total', usage.totalBytes],
  ];
  await print(pairs(sizes.flatMap(([name, size]) => (size === undefined ? [] : [[name, bytes(size)] as const]))));
  const rows = largestStreams.map((stream) => [stream.name, bytes(stream.bytes)]);
  if (rows.length > 0) await print(`\n${table(['largest streams', 'bytes'], rows)}`);
}

async function info(location: StoreLocation, name: string, options: StoreOptions): Promise<void> {
  const { json } = options;
  await using store = await accessStore(location, 'read', options);
  const stream = await existingStream(store, name);
  const found = await stream.info();
  const consumers = (await stream.offsets()).length;
  const { compaction } = stream;
  const tuned = describeCompaction(compaction);
  if (json === true) {
    const unflushedRecords = (await store.unflushed()).get(name) ?? 0;
    await printJson({ ...found, consumers, unflushedRecords, ...(tuned.length > 0 && { compaction }) });
    return;
  }
  await print(pairs([...describe(found, consumers), ...tuned]));
}

function describe(stream: StreamInfo, consumers: number): readonly (readonly [string, Cell])[] {
  const { userBytes, storedBytes, trackingBytes, firstTimestamp, lastTimestamp, config } = stream;
  return [
    ['stream', stream.name],
    ['records', stream.records],
    ['first offset', stream.firstOffset],
    ['next offset', stream.nextOffset],
    ['first timestamp', firstTimestamp === undefined ? '-' : time(firstTimestamp)],
    ['last timestamp', lastTimestamp === undefined ? '-' : time(lastTimestamp)],
    ['bytes', `${bytes(userBytes)} (${count(userBytes)})`],
    ['stored bytes', `${bytes(storedBytes)} (${count(storedBytes)}), ratio ${ratio(userBytes, storedBytes)}`],
    ['tracking bytes', bytes(trackingBytes)],
    ['held bytes', bytes(stream.heldBytes)],
    ['segments', `${count(stream.segments)}, ${counted(stream.runs, 'run')}`],
    ['truncations', stream.epoch],
    ['consumers', consumers],
    ...describeConfig(config),
  ];
}
