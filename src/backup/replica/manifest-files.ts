/** Sends what the files of the manifest have gained. They only grow, until the store replaces both. */
import { join } from 'node:path';
import { checksumOf, type Piece, type Point } from '../target/point-format.ts';
import { readBlock } from '../../coordinator/manifest/block-reader.ts';
import type { ChainEnd } from '../../coordinator/manifest/block-writer.ts';
import { corrupt } from '../../coordinator/manifest/failures.ts';
import { FileWindow } from '../../coordinator/manifest/file-window.ts';
import { BLOCK_KIND, type ManifestFileKind, manifestFileName } from '../../coordinator/manifest/format.ts';
import type { ManifestExtent } from '../../coordinator/writing-ledger.ts';
import { beforeNext, bytesOf, newPiece, PIECE_BYTES } from './pieces.ts';
import type { ReplicaSource } from './source.ts';

export interface SentManifest extends Pick<Point, 'fileNumber' | 'snapshot' | 'log'> {
  /** Where the log ends. Absent if the pieces were found in the target, and may be of other files of that number. */
  readonly end?: ChainEnd;
}

type Put = (piece: Piece, content: Uint8Array) => Promise<void>;

/** Rejects with `ENOENT` if the store has just replaced the files. Once they are open, they outlive their names. */
export async function sendManifest(
  source: ReplicaSource,
  { fileNumber, snapshotBytes, logBytes }: ManifestExtent,
  before: SentManifest | undefined,
  put: Put,
): Promise<SentManifest> {
  const { environment, paths, storeId } = source;
  const sent = before?.fileNumber === fileNumber ? before : undefined;
  const withFile = async <T>(
    kind: ManifestFileKind,
    size: number,
    use: (file: FileWindow) => Promise<T>,
  ): Promise<T> => {
    const path = join(paths.manifest, manifestFileName(fileNumber, kind));
    const handle = await environment.fileSystem.open(path, { access: 'read' });
    return use(new FileWindow(handle, size)).finally(() => handle.close());
  };
  /** The store does not read its files again, so it would not notice that the disk has corrupted them. */
  const verify = async (kind: ManifestFileKind, file: FileWindow, from: ChainEnd): Promise<ChainEnd> => {
    let end = from;
    while (end.position < file.size) {
      const block = await readBlock(file, { kind: BLOCK_KIND[kind], storeId, fileNumber }, end);
      if (block === undefined) throw corrupt(file.path, end.position, `block ${end.sequence} is invalid`);
      end = block.end;
    }
    return end;
  };
  return withFile('log', logBytes, async (log) => {
    if (sent?.end !== undefined)
      return { ...sent, end: await verify('log', log, sent.end), log: await extend(source, sent.log, log, put) };
    return withFile('snapshot', snapshotBytes, async (snapshot) => {
      const { previous } = await verify('snapshot', snapshot, { sequence: 0, previous: 0n, position: 0 });
      return {
        fileNumber,
        end: await verify('log', log, { sequence: 0, previous, position: 0 }),
        snapshot: await extend(source, await matching(sent?.snapshot ?? [], snapshot), snapshot, put),
        log: await extend(source, await matching(sent?.log ?? [], log), log, put),
      };
    });
  });
}

/** The leading pieces that equal the file from a position on. */
async function matching(pieces: readonly Piece[], file: FileWindow, from: number = 0): Promise<readonly Piece[]> {
  let position = from;
  for (const [index, { bytes, checksum }] of pieces.entries()) {
    if (position + bytes > file.size || checksumOf(await file.read(position, bytes)) !== checksum)
      return pieces.slice(0, index);
    position += bytes;
  }
  return pieces;
}

async function extend(
  { environment }: ReplicaSource,
  sent: readonly Piece[],
  file: FileWindow,
  put: Put,
): Promise<readonly Piece[]> {
  if (bytesOf(sent) === file.size) return sent;
  const pieces = beforeNext(sent);
  const joined = sent.slice(pieces.length);
  // They were verified when they were sent, and good pieces must not be replaced by what has decayed since.
  if ((await matching(joined, file, bytesOf(pieces))).length < joined.length) pieces.push(...joined);
  for (let position = bytesOf(pieces); position < file.size; position += PIECE_BYTES) {
    const content = await file.read(position, Math.min(PIECE_BYTES, file.size - position));
    const piece = newPiece(content, environment.random);
    await put(piece, content);
    pieces.push(piece);
  }
  return pieces;
}
