/** Opening a stream never removes records: a program's restart must not undo what an operator has chosen to keep. */
import { MillraceError } from '../errors/millrace-error.ts';
import type { StreamConfig } from '../record/stream-config.ts';
import { BYTE_UNITS, DURATION_UNITS, inUnits } from '../units/quantities.ts';

/** Returns `wanted`, unless it keeps less than `config`. `tombstoneRetention` is the store's. */
export function keepingRecords(
  stream: string,
  config: StreamConfig,
  wanted: StreamConfig,
  tombstoneRetention: number,
): StreamConfig {
  const [option, from, to] = lossOf(config, wanted, tombstoneRetention) ?? [];
  if (option === undefined) return wanted;
  const change = `${option} from ${printed(option, from)} to ${printed(option, to)}`;
  throw new MillraceError(
    'ERR_MILLRACE_INVALID_ARGUMENT',
    `opening stream ${JSON.stringify(stream)} must not change its ${change}, which can remove records: ` +
      'put a default under ifNew, or make the change with configure()',
    { details: { stream, option } },
  );
}

type Change = readonly [option: string, from: number | string | boolean, to: number | string | boolean];

function printed(option: string, value: Change[1] | undefined): string {
  if (typeof value !== 'number' || value === 0) return String(value);
  return value === Infinity ? 'none' : inUnits(value, option === 'retention.maxBytes' ? BYTE_UNITS : DURATION_UNITS);
}

/** The first option by which `wanted` keeps less than `config`. */
export function lossOf(config: StreamConfig, wanted: StreamConfig, tombstoneRetention: number): Change | undefined {
  // A table's `maxBytes` does not count its replaced values, which would then push out live ones.
  if (wanted.cleanup !== config.cleanup && (wanted.cleanup === 'compact' || wanted.retention.maxBytes !== undefined))
    return ['cleanup', config.cleanup, wanted.cleanup];
  if (wanted.retention.deleteWhenEmpty === true && config.retention.deleteWhenEmpty !== true)
    return ['retention.deleteWhenEmpty', false, true];
  // A first deadline erases the copies of waiting records, whose originals may be gone. A shorter one finds none.
  if (wanted.deletionDeadline !== undefined && config.deletionDeadline === undefined)
    return ['deletionDeadline', Infinity, wanted.deletionDeadline];
  const before = boundsOf(config, tombstoneRetention);
  for (const [option, bound] of boundsOf(wanted, tombstoneRetention)) {
    const earlier = before.get(option) ?? 0;
    if (bound < earlier) return [option, earlier, bound];
  }
  return undefined;
}

/** By option, the bounds in force: the lower one is, the sooner records go. */
function boundsOf({ cleanup, retention, keyCompaction }: StreamConfig, tombstones: number): Map<string, number> {
  const { maxAge = Infinity, maxBytes = Infinity } = retention;
  const bounds = new Map([
    ['retention.maxAge', maxAge],
    ['retention.maxBytes', maxBytes],
  ]);
  if (cleanup !== 'compact') return bounds;
  const { minLag = 0, maxLag = Infinity, tombstoneRetention = tombstones } = keyCompaction ?? {};
  return bounds
    .set('keyCompaction.minLag', minLag)
    .set('keyCompaction.maxLag', maxLag)
    .set('keyCompaction.tombstoneRetention', tombstoneRetention);
}
