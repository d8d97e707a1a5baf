/** What a disk holds, found without the store: no manifest, footer or checksum decides what is looked at. */
import { CODEC, decompress } from '../../src/codec/compression.ts';
import { CHUNK_FIELD, CHUNK_HEADER_BYTES } from '../../src/segment/chunk-format.ts';
import type { SimulatedDisk } from '../../src/testing/index.ts';

export interface StoredFile {
  readonly path: string;
  readonly bytes: number;
  readonly chunks: number;
  /** The content as Latin-1, with each compressed chunk body decompressed. */
  readonly text: string;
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

function unpack(path: string, content: Buffer): StoredFile {
  let text = '';
  let copied = 0;
  let chunks = 0;
  for (let magic = content.indexOf('MRCK'); magic >= 0; magic = content.indexOf('MRCK', magic + 1)) {
    const chunk = content.subarray(magic - CHUNK_FIELD.magic);
    chunks += 1;
    const body = compressedBody(chunk);
    if (body === undefined) continue;
    const start = magic - CHUNK_FIELD.magic + CHUNK_HEADER_BYTES;
    text += content.toString('latin1', copied, start) + body.text;
    copied = start + body.storedBytes;
  }
  return { path, bytes: content.length, chunks, text: text + content.toString('latin1', copied) };
}

function compressedBody(chunk: Buffer): { text: string; storedBytes: number } | undefined {
  if (chunk[CHUNK_FIELD.codec] !== CODEC.lz4) return undefined;
  try {
    const storedBytes = chunk.readUInt32LE(CHUNK_FIELD.storedBytes);
    const stored = chunk.subarray(CHUNK_HEADER_BYTES, CHUNK_HEADER_BYTES + storedBytes);
    const raw = decompress(CODEC.lz4, stored, chunk.readUInt32LE(CHUNK_FIELD.rawBytes));
    return { text: Buffer.from(raw).toString('latin1'), storedBytes };
  } catch {
    // A crash tore it, so it is searched as it is.
    return undefined;
  }
}
