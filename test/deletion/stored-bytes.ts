/** What a disk holds, found without the store: no manifest, footer or checksum decides what is looked at. */
import { type Codec, decompress } from '../../src/codec/compression.ts';
import { CHUNK_FIELD, CHUNK_HEADER_BYTES } from '../../src/segment/chunk-format.ts';
import type { SimulatedDisk } from '../../src/testing/index.ts';

export interface Stored {
  readonly bytes: number;
  /** The content as Latin-1, with chunk bodies decompressed. */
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

function unpack(path: string, content: Buffer): StoredFile {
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
  return { path, bytes: content.length, chunks, text: text + content.toString('latin1', copied) };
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
