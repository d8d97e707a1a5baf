/** The publishing ids of stored records. A frame's tag names only that of its last record. */
import { MillraceError } from '../errors/millrace-error.ts';
import { FRAME_HEADER_BYTES } from './frame-format.ts';
import { walkFrames } from './frame-reader.ts';
import { walkRecords } from './record-walk.ts';
import { readPublisherExtension } from './tracking-format.ts';

/** What is known of a record's id. It is `atMost` unless the ids in its frame have gaps. */
export interface IdBound {
  readonly atMost: number;
  readonly isExact: boolean;
}

/** Of the publisher's records, by where their headers are in `frames`. */
export function publishedBounds(frames: DataView, reference: string): Map<number, IdBound> {
  const bounds = new Map<number, IdBound>();
  walkFrames(frames, 0, frames.byteLength, corrupt, (header, at) => {
    const tag = readPublisherExtension(frames, at + FRAME_HEADER_BYTES, header.extensionBytes);
    if (tag?.reference !== reference) return;
    walkRecords(frames, at, header, corrupt, (record) => {
      const following = header.recordCount - 1 - record.index;
      bounds.set(record.at, { atMost: tag.publishingId - following, isExact: following === 0 });
    });
  });
  return bounds;
}

/** Where the record's header is in `frames`. The ids must be consecutive. */
export function publishedPosition(frames: DataView, reference: string, publishingId: number): number | undefined {
  let position: number | undefined;
  walkFrames(frames, 0, frames.byteLength, corrupt, (header, at) => {
    const tag = readPublisherExtension(frames, at + FRAME_HEADER_BYTES, header.extensionBytes);
    if (tag?.reference !== reference) return;
    const index = header.recordCount - 1 - (tag.publishingId - publishingId);
    if (index < 0 || index >= header.recordCount) return;
    walkRecords(frames, at, header, corrupt, (record) => {
      position = record.at;
      return record.index < index;
    });
  });
  return position;
}

function corrupt(problem: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', problem);
}
