/** Reads streams back and holds them against what must be there. */
import type { Stream } from '../../src/index.ts';
import type { Expectation } from './expectation.ts';
import type { Plan } from './plan.ts';

/**
 * Reads every stream to its end. The acknowledged records must be there, whole and in order; behind them may come
 * further records of the plan, which were durable when their acknowledgement was lost with the child. They count as
 * acknowledged from then on. Throws at the first difference.
 */
export async function checkStreams(
  streams: readonly Stream[],
  plan: Plan,
  expectation: Expectation,
  progress: (bytes: number) => void,
): Promise<void> {
  let bytes = 0;
  for (const [index, stream] of streams.entries()) {
    const failure = (text: string): Error => new Error(`${stream.name}: ${text}`);
    let next = 0;
    for await (const batch of stream.readBatches({ from: 'first' })) {
      for (let record = 0; record < batch.length; record += 1, next += 1) {
        if (batch.offset(record) !== next) throw failure(`offset ${batch.offset(record)} follows ${next - 1}`);
        const expected = plan.value(index, next);
        if (batch.timestamp(record) !== plan.timestamp(next) || batch.value(record)?.equals(expected) !== true) {
          throw failure(`the record at offset ${next} differs from what was appended`);
        }
        bytes += expected.length;
      }
      progress(bytes);
    }
    const [acknowledged, total] = [expectation.records(index), plan.totals[index]!];
    if (next < acknowledged) throw failure(`${acknowledged} records were acknowledged, but only ${next} were found`);
    if (next > total) throw failure(`found ${next} records, expected at most ${total}`);
    expectation.advance(index, next);
  }
}
