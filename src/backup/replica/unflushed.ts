/** Takes the durable frames that are in no segment out of a lane's ring, as pieces. */
import type { OpenLane } from '../../store/writer/local-writer.ts';
import { encodeChunk, type Piece, type PointSlotGeneration } from '../target/point-format.ts';
import { assert } from '../../base/assert.ts';
import type { Random } from '../../base/random.ts';
import { releaseMemory } from '../../base/release-memory.ts';
import type { Sliced } from '../../base/slices.ts';
import type { State } from '../../coordinator/state/state.ts';
import { KIB } from '../../limits/limits.ts';
import { FRAME_FIELD, FRAME_KIND } from '../../record/frame-format.ts';
import { readFrameHeader } from '../../record/frame-reader.ts';
import { BLOCK_HEADER_BYTES, blockBytes, isBlockAt, payloadBytesAt } from '../../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, slotBase } from '../../ring/geometry.ts';
import { LaneWords } from '../../ring/lane-words.ts';
import { followSlot } from '../../wal/block-cursor.ts';
import { beforeNext, bytesOf, newPiece, PIECE_BYTES } from './pieces.ts';
import { addLogged, type LoggedStreams } from './record-count.ts';

/** Small blocks are compressed together. */
const CHUNK_BYTES: number = 64 * KIB;

interface FramePiece extends Piece {
  /** Of its last block, as a position in the slot. */
  readonly end: number;
  readonly logged: LoggedStreams;
}

export interface SlotGeneration extends PointSlotGeneration {
  readonly slotSequence: number;
  readonly pieces: readonly FramePiece[];
}

export interface Splitting {
  /** It must not change meanwhile: a commit would free a slot for other records. */
  readonly state: State;
  readonly random: Random;
  /** Those of the previous point. */
  readonly sent: readonly SlotGeneration[];
  /** Receives the new pieces. */
  readonly contents: Map<Piece, Uint8Array>;
}

/** One past the lane's last durable block. */
export function durableBlocks({ ring, lane, start }: OpenLane, state: State): number {
  // A lane that has lost its files is flushed beyond its durable blocks, though by less than a ring holds.
  const known = (state.lanes.get(lane)?.blockSequence ?? 0) - 2 ** 24;
  return new LaneWords(ring).durableBlocks(Math.max(start.blockSequence, known));
}

/** The unflushed slot generations of a lane, up to `nextBlock`. */
export function* splitLane(open: OpenLane, nextBlock: number, splitting: Splitting): Sliced<SlotGeneration[]> {
  const { lane, ring, geometry } = open;
  const { slotBytes } = geometry;
  const slotGenerations: SlotGeneration[] = [];
  for (const [slotSequence, end] of yield* slotGenerationEnds(open, nextBlock, splitting.state)) {
    const sent = splitting.sent.find((each) => each.lane === lane && each.slotSequence === slotSequence)?.pieces ?? [];
    const slot = new DataView(ring, slotBase(geometry, slotSequence), end);
    const pieces = sent.at(-1)?.end === end ? sent : yield* extend(sent, slot, splitting);
    slotGenerations.push({ lane, slotBytes, slotSequence, pieces });
  }
  return slotGenerations;
}

/** By the sequence of the slot generation, oldest first. */
function* slotGenerationEnds(open: OpenLane, nextBlock: number, state: State): Sliced<Map<number, number>> {
  const { lane, ring, geometry, start, recovered } = open;
  const flushed = state.lanes.get(lane) ?? { slotSequence: -1, blockSequence: -1 };
  const ends = new Map<number, number>();
  for (const { slotSequence, endPosition } of recovered)
    if (slotSequence > flushed.slotSequence) ends.set(slotSequence, endPosition);
  const [words, view] = [new LaneWords(ring), new DataView(ring)];
  let next = {
    block: Math.max(start.blockSequence, flushed.blockSequence + 1),
    slotSequence: Math.max(start.slotSequence, flushed.slotSequence + 1),
    position: FIRST_BLOCK_POSITION,
  };
  while (next.block < nextBlock) {
    const { block, slotSequence, position } = followSlot(words, geometry, next);
    const at = slotBase(geometry, slotSequence) + position;
    assert(isBlockAt(view, at, block, slotSequence, position), 'a block stays in the ring until it is flushed');
    next = { block: block + 1, slotSequence, position: position + blockBytes(payloadBytesAt(view, at)) };
    ends.set(slotSequence, next.position);
    yield 0.5;
  }
  return ends;
}

/** `slot` ends with the last block to take. */
function* extend(sent: readonly FramePiece[], slot: DataView, splitting: Splitting): Sliced<FramePiece[]> {
  const pieces = beforeNext(sent);
  let end = pieces.at(-1)?.end ?? FIRST_BLOCK_POSITION;
  while (end < slot.byteLength) {
    const chunks: Chunk[] = [];
    const logged: LoggedStreams = new Map();
    while (end < slot.byteLength && bytesOf(chunks) < PIECE_BYTES) {
      const chunk = chunkAt(slot, end, logged);
      chunks.push(chunk);
      yield (chunk.end - end) / 512;
      end = chunk.end;
    }
    const content = Buffer.concat(chunks.map(({ encoded }) => encoded));
    for (const { encoded } of chunks) if (encoded.length > Buffer.poolSize) releaseMemory(encoded);
    const piece = { ...newPiece(content, splitting.random), end, logged };
    splitting.contents.set(piece, content);
    pieces.push(piece);
    yield content.length / 1024;
  }
  return pieces;
}

interface Chunk extends Pick<FramePiece, 'bytes' | 'end'> {
  readonly encoded: Uint8Array;
}

/** Adds its frames to `logged`. */
function chunkAt(slot: DataView, position: number, logged: LoggedStreams): Chunk {
  const payloads: Uint8Array[] = [];
  let end = position;
  for (let bytes = 0; end < slot.byteLength && bytes < CHUNK_BYTES;) {
    const [from, length] = [end + BLOCK_HEADER_BYTES, payloadBytesAt(slot, end)];
    for (let at = from; at < from + length; at += slot.getUint32(at + FRAME_FIELD.frameBytes, true)) {
      const { kind, streamId, firstOffset, offsetSpan, recordCount, epoch } = readFrameHeader(slot, at);
      if (kind === FRAME_KIND.tracking) continue;
      const truncatedAt = kind === FRAME_KIND.truncation ? firstOffset : Infinity;
      addLogged(logged, streamId, { records: recordCount, end: firstOffset + offsetSpan, epoch, truncatedAt });
    }
    payloads.push(new Uint8Array(slot.buffer, slot.byteOffset + from, length));
    bytes += length;
    end += blockBytes(length);
  }
  const encoded = encodeChunk(payloads.length === 1 ? (payloads[0] as Uint8Array) : Buffer.concat(payloads));
  return { encoded, bytes: encoded.length, end };
}
