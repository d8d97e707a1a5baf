/** `millrace dump`: what a file of a store holds, for people and for programs. */
import { realpathSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import type { Command } from 'commander';
import { viewOf } from '../../base/bytes.ts';
import { NodeFileSystem } from '../../base/node-file-system.ts';
import { loadChecksum } from '../../codec/checksum.ts';
import { pairs, table } from '../command/text.ts';
import { EXIT, usageError } from '../command/usage.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { LOCK_FILE } from '../../store/directory/lock.ts';
import { OPTIONS_FILE } from '../../store/directory/paths.ts';
import { shutdownMarkerDumper } from './dump/shutdown-marker-dump.ts';
import { type Dumper, type DumpOptions, type FileDump, MAGIC_READ_BYTES } from './dump/file-dump.ts';
import { identityDumper } from './dump/identity-dump.ts';
import { type InputFile, openInput } from './dump/input-file.ts';
import { manifestDumper } from './dump/manifest-dump.ts';
import { optionsDumper } from './dump/options-dump.ts';
import { segmentDumper } from './dump/segment-dump.ts';
import { slotDumper } from './dump/slot-dump.ts';
import { parsePath } from './arguments.ts';
import { print, printJson } from './output.ts';
import { Subcommand } from './subcommand.ts';

const DUMPERS: readonly Dumper[] = [identityDumper, slotDumper, shutdownMarkerDumper, segmentDumper, manifestDumper];

export function dumpCommand(): Command {
  return new Subcommand('dump')
    .summary('show the contents of store files')
    .description(
      'Shows the contents of store files: STORE, a write-ahead log file or its shutdown marker, a segment, or a ' +
        'manifest file. Detects the type from the first bytes. Exit code 1 if a file is corrupt.',
    )
    .argument('<files...>', 'paths of the files', (text, before?: string[]) => [...(before ?? []), parsePath(text)])
    .option('--frames', 'for a write-ahead log file, also list the frames of every block')
    .option('--json', 'print one JSON object per file')
    .examples(
      'millrace dump ./data/STORE',
      'millrace dump ./data/wal/lane-000-slot-000.wal --frames',
      "millrace dump ./data/objects/segments/*-*.seg --json | jq '.runs[].records'",
    )
    .action(async (files: readonly string[], options: { readonly frames?: true; readonly json?: true }) => {
      const json = options.json === true;
      if (options.frames === true) await checkFrames(files);
      for (const [index, file] of files.entries()) {
        if (index > 0 && !json) await print('\n');
        using input = inputAt(file);
        await dump(input, { frames: options.frames === true }, json);
      }
    });
}

async function checkFrames(files: readonly string[]): Promise<void> {
  for (const file of files) {
    using input = inputAt(file);
    if ((await recognize(input)) === slotDumper) return;
  }
  throw usageError('--frames requires a write-ahead log file');
}

function inputAt(path: string): InputFile {
  return openInput(new NodeFileSystem(), followed(resolve(path)), path);
}

async function dump(input: InputFile, options: DumpOptions, json: boolean): Promise<void> {
  await loadChecksum();
  const dumper = await recognize(input);
  const found = await dumper.dump(input, options);
  if (found.problems.length > 0) process.exitCode = EXIT.failed;
  if (json) await printJson({ file: input.name, kind: dumper.kind, ...found.json, problems: found.problems });
  else await printText(input.name, dumper.kind, found);
}

/** Whoever names a link means what it leads to. */
function followed(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    // What is wrong with the path is told by who opens it.
    return path;
  }
}

async function recognize(input: InputFile): Promise<Omit<Dumper, 'magic'>> {
  if (basename(input.name) === LOCK_FILE) throw notDumpable(input, 'it is only the lock file');
  if (basename(input.name) === OPTIONS_FILE) return optionsDumper;
  if (input.size === 0) throw notDumpable(input, 'it is empty');
  const start = new Uint8Array(MAGIC_READ_BYTES);
  start.set(await input.read(0, Math.min(input.size, start.length)));
  const view = viewOf(start);
  const found = DUMPERS.find(({ magic }) => view.getUint32(magic.position, true) === magic.value);
  if (found !== undefined) return found;
  throw notDumpable(input, `not a store file, or its header is corrupt: it starts with ${start.toHex()}`);
}

function notDumpable({ name }: InputFile, reason: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', `cannot dump ${name}: ${reason}`, {
    details: { file: name },
  });
}

async function printText(path: string, kind: string, found: FileDump): Promise<void> {
  await print(pairs([['file', path], ['kind', kind], ...found.facts]));
  for (const { heading, rows } of found.tables) {
    if (rows.length > 0) await print(`\n${table(heading, rows)}`);
  }
  for (const problem of found.problems) await print(`damaged: ${problem}\n`);
}
