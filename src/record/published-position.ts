/** Finds a record by its publishing id. A frame's mark names its last record, so the ids must be consecutive. */
import { MillraceError } from '../errors/millrace-error.ts';
import { FRAME_HEADER_BYTES } from './frame-format.ts';
import { walkFrames } from './frame-reader.ts';
import { walkRecords } from './record-walk.ts';
import { readPublisherExtension } from './tracking-format.ts';

/** Where the record's header is in `frames`. */
export function publishedPosition(frames: DataView, reference: string, publishingId: number): number | undefined {
  const corrupt = (problem: string): MillraceError => new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', problem);
  let position: number | undefined;
  walkFrames(frames, 0, frames.byteLength, corrupt, (header, at) => {
    const mark = readPublisherExtension(frames, at + FRAME_HEADER_BYTES, header.extensionBytes);
    if (mark?.reference !== reference) return;
    const index = header.recordCount - 1 - (mark.publishingId - publishingId);
    if (index < 0 || index >= header.recordCount) return;
    walkRecords(frames, at, header, corrupt, (record) => {
      position = record.at;
      return record.index < index;
    });
  });
  return position;
}
