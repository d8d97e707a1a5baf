/** Tells the operator, once per listener, what clients report only as a misleading error code. */
import { lru } from '../../base/lru.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { KafkaSettings } from './options.ts';
import { BATCH_HEADER_BYTES } from './records/batch-format.ts';
import type { Topic } from './topics/topic.ts';

/** Beyond so many subjects, the one that came up least recently may be told again. */
const SUBJECTS_MAX = 10_000;

/** By settings, because those outlast the terms of a lease. */
const told = new WeakMap<KafkaSettings, ReturnType<typeof lru<string, true>>>();

function isNews(settings: KafkaSettings, subject: string): boolean {
  const subjects = told.getOrInsertComputed(settings, () => lru(SUBJECTS_MAX));
  if (subjects.get(subject)) return false;
  subjects.set(subject, true);
  return true;
}

export function noteTransactions(settings: KafkaSettings, clientId: string): void {
  if (!isNews(settings, 'transactions')) return;
  const message =
    `the Kafka client ${quote(clientId)} asked for transactions, which millrace does not support, and will report ` +
    'that as a failed authorization: remove its transactional.id, or switch it from exactly-once to at-least-once';
  settings.onError(new MillraceError('ERR_MILLRACE_UNSUPPORTED', message));
}

/** Says nothing if the store takes every record that fits the topic's limit uncompressed. */
export function noteMessageLimit(
  settings: KafkaSettings,
  { name, maxMessageBytes }: Topic,
  maxRecordBytes: number,
): void {
  if (maxMessageBytes <= maxRecordBytes + BATCH_HEADER_BYTES) return;
  const isOwn = maxMessageBytes !== settings.maxMessageBytes;
  if (!isNews(settings, isOwn ? `${name} ${maxMessageBytes}` : 'default limit')) return;
  const message =
    `the Kafka topic ${name} allows messages of ${maxMessageBytes} bytes${isOwn ? '' : " by the listener's default"}, ` +
    `but the store refuses records of more than ${maxRecordBytes} bytes: lower max.message.bytes, or serve the store ` +
    'from a program that opens it with a higher maxRecordBytes';
  settings.onError(new MillraceError('ERR_MILLRACE_RECORD_TOO_LARGE', message));
}
