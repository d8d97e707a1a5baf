/** Lists the objects and the unfinished uploads of a bucket. A page can be asked for again at any time. */
import type { MultipartUpload } from '@aws-sdk/client-s3';
import { isObjectKey } from '../../object/object-key.ts';
import type { ObjectEntry } from '../../object/object-store.ts';
import { joinPages, type Page, type PageStart, stuck } from './pages.ts';
import type { S3Requests } from './requests.ts';
import { sdk } from './sdk.ts';

export async function* listObjects(
  requests: S3Requests,
  prefix: string,
  signal?: AbortSignal,
): AsyncGenerator<ObjectEntry> {
  // A directory bucket lists only whole folders.
  const asked = requests.memory.knows('isDirectoryBucket') ? prefix.slice(0, prefix.lastIndexOf('/') + 1) : prefix;
  for await (const entry of joinPages((start) => listPage(requests, asked, start, signal), requests.place)) {
    const key = requests.localKey(entry.key);
    if (key !== undefined && key.startsWith(prefix) && isObjectKey(key)) yield { ...entry, key };
  }
}

/** With the keys as S3 knows them. */
async function listPage(
  requests: S3Requests,
  prefix: string,
  { token, after }: PageStart,
  signal: AbortSignal | undefined,
): Promise<Page<ObjectEntry>> {
  const page = await requests.send({
    operation: 'ListObjectsV2',
    signal,
    send: (client, abortSignal) => {
      const command = new (sdk().ListObjectsV2Command)({
        Bucket: requests.bucket,
        Prefix: requests.remoteKey(prefix),
        ContinuationToken: token,
        StartAfter: after,
      });
      return client.send(command, { abortSignal });
    },
  });
  requests.memory.learn('hasListed');
  const entries = (page.Contents ?? []).flatMap(({ Key, Size, LastModified }) =>
    Key === undefined ? [] : [{ key: Key, bytes: Size ?? 0, modifiedAt: LastModified?.getTime() ?? 0 }],
  );
  const next = given(page.NextContinuationToken);
  return { entries, isTruncated: page.IsTruncated ?? next !== undefined, token: next };
}

/** Some servers send an empty element for none. */
function given(marker: string | undefined): string | undefined {
  return marker === '' ? undefined : marker;
}

/** An upload of several parts that was begun and neither completed nor aborted: its parts cost storage, invisibly. */
export interface UnfinishedUpload {
  readonly key: string;
  readonly uploadId: string;
  /** Milliseconds since the epoch by the server's clock. */
  readonly startedAt: number;
}

export async function* listUnfinishedUploads(requests: S3Requests): AsyncGenerator<UnfinishedUpload> {
  let keyMarker: string | undefined;
  let uploadIdMarker: string | undefined;
  const starts = new Set<string>();
  const seen = new Set<string>();
  for (;;) {
    const page = await requests.send({
      operation: 'ListMultipartUploads',
      send: (client, abortSignal) => {
        const command = new (sdk().ListMultipartUploadsCommand)({
          Bucket: requests.bucket,
          Prefix: requests.remoteKey(''),
          ...(keyMarker === undefined ? {} : { KeyMarker: keyMarker }),
          ...(uploadIdMarker === undefined ? {} : { UploadIdMarker: uploadIdMarker }),
        });
        return client.send(command, { abortSignal });
      },
    });
    const uploads = page.Uploads ?? [];
    for (const upload of uploads) {
      const known = unfinishedUpload(requests, upload);
      if (known !== undefined && isNew(seen, known.key, known.uploadId)) yield known;
    }
    if (page.IsTruncated !== true) return;
    const hasMarker = given(page.NextKeyMarker) !== undefined;
    keyMarker = hasMarker ? page.NextKeyMarker : uploads.at(-1)?.Key;
    uploadIdMarker = hasMarker ? given(page.NextUploadIdMarker) : uploads.at(-1)?.UploadId;
    if (keyMarker === undefined || !isNew(starts, keyMarker, uploadIdMarker)) throw stuck(requests.place);
  }
}

/** Adds the pair, and says whether it was missing. */
function isNew(pairs: Set<string>, key: string, uploadId: string | undefined): boolean {
  const before = pairs.size;
  return pairs.add(JSON.stringify([key, uploadId])).size > before;
}

function unfinishedUpload(requests: S3Requests, upload: MultipartUpload): UnfinishedUpload | undefined {
  const { Key, UploadId, Initiated } = upload;
  if (Key === undefined || UploadId === undefined || Initiated === undefined) return undefined;
  const key = requests.localKey(Key);
  if (key === undefined || !isObjectKey(key)) return undefined;
  return { key, uploadId: UploadId, startedAt: Initiated.getTime() };
}
