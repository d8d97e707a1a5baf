/** What a disk holds, found without the store: no manifest, footer or checksum decides what is looked at. */
import { PAGE_BYTES, viewOf } from '../../src/base/bytes.ts';
import { CODEC, type Codec, decompress } from '../../src/codec/compression.ts';
import { BLOCK_HEADER_BYTES, payloadBytesAt } from '../../src/ring/block-format.ts';
import { CHUNK_FIELD, CHUNK_HEADER_BYTES } from '../../src/segment/chunk-format.ts';
import type { SimulatedDisk } from '../../src/testing/index.ts';
import { PIECE_HEADER_BYTES, pieceBytes } from '../../src/wal/compressed-block.ts';
import { isCompressedBlock } from '../golden/wal-blocks.ts';
import { maskedMarkersIn } from './masked-marker.ts';

export interface Stored {
  readonly bytes: number;
  /** The content as Latin-1, with chunk bodies decompressed. Of a file, then its WAL pieces and masked markers. */
  readonly text: string;
}

export interface StoredFile extends Stored {
  readonly path: string;
  /** Their bodies. */
  readonly chunks: readonly Stored[];
}

/** Every match, with the path of a file that holds it. */
export type Found = ReadonlyMap<string, string>;

export function storedFiles(disk: SimulatedDisk, directory: string): StoredFile[] {
  const copy = disk.copy();
  const below = (path: string): StoredFile[] =>
    copy.statSync(path)?.kind === 'file'
      ? [unpack(path, Buffer.from(copy.contentOf(path)))]
      : copy.listSync(path).flatMap((name) => below(`${path}/${name}`));
  return below(directory);
}

/** `pattern` must be global. */
export function findIn(files: readonly StoredFile[], pattern: RegExp): Found {
  return new Map(files.flatMap(({ path, text }) => (text.match(pattern) ?? []).map((match) => [match, path] as const)));
}

export function unpack(path: string, content: Buffer): StoredFile {
  const chunks: Stored[] = [];
  let text = '';
  let copied = 0;
  for (let magic = content.indexOf('MRCK'); magic >= 0; magic = content.indexOf('MRCK', magic + 1)) {
    const start = magic - CHUNK_FIELD.magic;
    const body = bodyOf(content.subarray(start));
    if (body === undefined) continue;
    chunks.push(body);
    text += content.toString('latin1', copied, start + CHUNK_HEADER_BYTES) + body.text;
    copied = start + CHUNK_HEADER_BYTES + body.bytes;
  }
  text += content.toString('latin1', copied);
  const pieces = path.endsWith('.wal') ? piecesIn(content) : [];
  return { path, bytes: content.length, chunks, text: [text, ...pieces, ...maskedMarkersIn(content)].join(' ') };
}

/** Of every compressed WAL block that still has its header, the pieces in front of the first that was overwritten. */
function piecesIn(content: Buffer): string[] {
  const pieces: string[] = [];
  for (let block = 0; block + PAGE_BYTES <= content.length; block += PAGE_BYTES) {
    if (!isCompressedBlock(content.subarray(block))) continue;
    const end = block + BLOCK_HEADER_BYTES + payloadBytesAt(viewOf(content), block);
    for (let at = block + BLOCK_HEADER_BYTES; at < end;) {
      const [rawBytes, storedBytes] = [content.readUInt32LE(at), content.readUInt32LE(at + 4)];
      if (storedBytes === 0 || rawBytes > content.length) break;
      const stored = content.subarray(at + PIECE_HEADER_BYTES, at + PIECE_HEADER_BYTES + storedBytes);
      at += pieceBytes(storedBytes);
      try {
        if (storedBytes < rawBytes)
          pieces.push(Buffer.from(decompress(CODEC.lz4, stored, rawBytes)).toString('latin1'));
      } catch {
        break;
      }
    }
  }
  return pieces;
}

function bodyOf(chunk: Buffer): Stored | undefined {
  try {
    const bytes = chunk.readUInt32LE(CHUNK_FIELD.storedBytes);
    const body = chunk.subarray(CHUNK_HEADER_BYTES, CHUNK_HEADER_BYTES + bytes);
    const raw = decompress(chunk[CHUNK_FIELD.codec] as Codec, body, chunk.readUInt32LE(CHUNK_FIELD.rawBytes));
    return { bytes, text: Buffer.from(raw).toString('latin1') };
  } catch {
    // A crash tore it, so it is searched as it is.
    return undefined;
  }
}
