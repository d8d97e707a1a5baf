/** The shutdown marker of a lane: the log is in segments, and opening need not read it. */
import { viewOf } from '../../../base/bytes.ts';
import { CLEAN_BYTES, CLEAN_MAGIC, CLEAN_VERSION, parseShutdownMarker } from '../../../wal/shutdown-marker.ts';
import { type Dumper, type FileDump, wrongSize } from './file-dump.ts';
import type { InputFile } from './input-file.ts';

export const shutdownMarkerDumper: Dumper = { kind: 'clean mark', magic: { position: 0, value: CLEAN_MAGIC }, dump };

async function dump(input: InputFile): Promise<FileDump> {
  if (input.size !== CLEAN_BYTES) return wrongSize(input, CLEAN_BYTES);
  const { version, lane, storeId, start, flushed, sound } = parseShutdownMarker(
    viewOf(await input.read(0, CLEAN_BYTES)),
  );
  const store = Buffer.from(storeId).toString('hex');
  const problems = sound ? [] : ['checksum mismatch'];
  if (version > CLEAN_VERSION) problems.push(`version ${version} is newer than the supported ${CLEAN_VERSION}`);
  return {
    facts: [
      ['store', store],
      ['version', version],
      ['lane', lane],
      ['resumes at slot sequence', start.slotSequence],
      ['resumes after block', start.blockSequence],
      ['slot sequence in segments', flushed.slotSequence],
      ['last block in segments', flushed.blockSequence],
    ],
    tables: [],
    json: { storeId: store, version, lane, start, flushed },
    problems,
  };
}
