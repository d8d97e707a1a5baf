/**
 * Works on at most `atOnce` items at a time; the default suits small reads from S3. After a failure it begins no more,
 * and throws when nothing runs any more.
 */
export async function sideBySide<T>(items: readonly T[], work: (item: T) => Promise<void>, atOnce = 16): Promise<void> {
  const queue = items.values();
  const failures: unknown[] = [];
  const worker = async (): Promise<void> => {
    for (const item of queue) if (failures.length === 0) await work(item);
  };
  await Promise.all(items.slice(0, atOnce).map(() => worker().catch((error: unknown) => failures.push(error))));
  if (failures.length > 0) throw failures[0];
}
