/** A slot file of the write-ahead log: its header, and every valid block in it, of whatever slot generation. */
import { PAGE_BYTES, viewOf } from '../../../base/bytes.ts';
import { xxh64 } from '../../../codec/checksum.ts';
import { SLOT_BYTES_MAX } from '../../../limits/limits.ts';
import { BLOCK_VERSION_MAX } from '../../../ring/block-format.ts';
import { FRAME_KIND } from '../../../record/frame-format.ts';
import type { FrameHeader } from '../../../record/frame-reader.ts';
import { walkBlock } from '../../../wal/expand.ts';
import { findBlocks, type FoundBlock } from '../../../wal/scan.ts';
import {
  fitsHeader,
  isSoundHeader,
  readSlotHeader,
  SLOT_MAGIC,
  SLOT_VERSION_GROWING,
  type SlotHeader,
} from '../../../wal/slot-format.ts';
import { type Dumper, type DumpOptions, type DumpTable, type FileDump, wrongSize } from './file-dump.ts';
import type { InputFile } from './input-file.ts';

export const slotDumper: Dumper = { kind: 'WAL slot', magic: { position: 0, value: SLOT_MAGIC }, dump };

interface BlockDump extends FoundBlock {
  readonly records: number;
  readonly frames: readonly FrameDump[];
}

interface FrameDump extends FrameHeader {
  /** Of the frame in the slot. */
  readonly position: number;
  readonly kindName: string;
}

const BLOCK_HEADING = [
  'block',
  'filling',
  'position',
  'bytes',
  'write start',
  'frames',
  'records',
  'streams',
  'stored',
];
const FRAME_HEADING = ['position', 'block', 'kind', 'stream', 'first', 'next', 'records', 'user bytes', 'timestamp'];

async function dump(input: InputFile, options: DumpOptions): Promise<FileDump> {
  if (input.size < PAGE_BYTES || input.size > SLOT_BYTES_MAX)
    return wrongSize(input, `${PAGE_BYTES} to ${SLOT_BYTES_MAX}`);
  const image = await input.read(0, input.size);
  const header = readSlotHeader(viewOf(image));
  const found = findBlocks(image, header);
  const isNewer = ({ version }: FoundBlock): boolean => version > BLOCK_VERSION_MAX;
  const blocks = found.filter((block) => !isNewer(block)).map((block) => describeBlock(image, block));
  const { storeId, checksum, lane, slotIndex, slots, slotBytes, fileBytes, version } = header;
  const store = Buffer.from(storeId).toString('hex');
  return {
    facts: [
      ['store', store],
      ['version', version],
      ['lane', lane],
      ['slot', `${slotIndex} of ${slots}`],
      ['bytes', fileBytes === slotBytes ? slotBytes : `${fileBytes} of ${slotBytes}`],
      ['blocks', blocks.length],
    ],
    tables: [blockTable(blocks), ...(options.frames ? [frameTable(blocks)] : [])],
    json: {
      storeId: store,
      ...{ version, lane, slotIndex, slots, slotBytes, fileBytes },
      checksum: checksum.toString(16).padStart(16, '0'),
      blocks: blocks.map((block) => (options.frames ? block : { ...block, frames: block.frames.length })),
    },
    problems: [...headerProblems(header, image), ...found.filter(isNewer).map(newerProblem)],
  };
}

function headerProblems(header: SlotHeader, image: Uint8Array): string[] {
  const problems: string[] = [];
  if (!isSoundHeader(image, xxh64)) problems.push('header checksum mismatch');
  if (header.version > SLOT_VERSION_GROWING)
    problems.push(`version ${header.version} is newer than the supported ${SLOT_VERSION_GROWING}`);
  if (!fitsHeader(header, image.length)) problems.push(`expected ${header.fileBytes} bytes, found ${image.length}`);
  return problems;
}

function newerProblem({ position, version }: FoundBlock): string {
  return `block at ${position}: version ${version} is newer than the supported ${BLOCK_VERSION_MAX}`;
}

function describeBlock(image: Uint8Array, block: FoundBlock): BlockDump {
  const frames: FrameDump[] = [];
  walkBlock(image, block, (header, position) => {
    frames.push({ position, kindName: kindName(header.kind), ...header });
  });
  return { ...block, records: frames.reduce((sum, { recordCount }) => sum + recordCount, 0), frames };
}

function kindName(kind: number): string {
  return Object.entries(FRAME_KIND).find(([, value]) => value === kind)?.[0] ?? 'unknown';
}

function blockTable(blocks: readonly BlockDump[]): DumpTable {
  const rows = blocks.map((block) => [
    block.blockSequence,
    block.slotSequence,
    block.position,
    block.payloadBytes,
    block.writeStart,
    block.frames.length,
    block.records,
    new Set(block.frames.map(({ streamId }) => streamId)).size,
    (block.stored ?? block).payloadBytes,
  ]);
  return { heading: BLOCK_HEADING, rows };
}

function frameTable(blocks: readonly BlockDump[]): DumpTable {
  const rows = blocks.flatMap(({ blockSequence, frames }) =>
    frames.map((frame) => [
      frame.position,
      blockSequence,
      frame.kindName,
      frame.streamId,
      frame.firstOffset,
      frame.firstOffset + frame.offsetSpan,
      frame.recordCount,
      frame.userBytes,
      frame.timestamp,
    ]),
  );
  return { heading: FRAME_HEADING, rows };
}
