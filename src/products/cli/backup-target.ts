/** A backup target as an argument: a directory, or a bucket. */
import { InvalidArgumentError } from 'commander';
import { parseDirectory } from '../command/addresses.ts';
import { objectsAt } from '../command/open-place.ts';
import type { BackupTarget } from '../../index.ts';

export const TARGET_HELP = 'directory, or s3://bucket/prefix/?endpoint=url&region=name';
const BUCKET = /^s3:\/\/[^/]/;

export function parseTarget(text: string): string {
  const wrong = text === '' || text.includes('\0') || (isBucket(text) && !BUCKET.test(text));
  if (wrong) throw new InvalidArgumentError('Use a directory path or s3://bucket/prefix/.');
  return isBucket(text) ? text : parseDirectory(text);
}

export function isBucket(text: string): boolean {
  return text.startsWith('s3:');
}

/** A directory stays a path: it is locked while it is written to. */
export async function targetOf(text: string): Promise<BackupTarget> {
  return isBucket(text) ? objectsAt(text, '<target>') : text;
}
